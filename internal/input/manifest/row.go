package manifest

import (
	"reflect"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/json"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
)

// RowFields returns the fields of a Proxy's spec that a row of epx get proxies sets. Its other
// fields describe the proxy's state.
func RowFields() []string {
	return []string{"attributes", "cordoned", "maxConcurrentLeases", "price", "tier"}
}

func parseRow(item []byte) (_ Object, ok bool) {
	var row map[string]any
	if json.Unmarshal(item, &row) != nil || row["kind"] != nil || row["name"] == nil || row["mode"] == nil {
		return Object{}, false
	}

	spec := map[string]any{}
	for _, field := range RowFields() {
		// A row prints the zero values that a spec leaves out.
		if value := row[field]; value != nil && !reflect.ValueOf(value).IsZero() {
			spec[field] = value
		}
	}

	return Object{Row: true, Unstructured: &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": v1alpha1.GroupVersion().String(),
		"kind":       kindProxy,
		"metadata":   map[string]any{"name": row["name"], "namespace": row["namespace"]},
		"spec":       spec,
	}}}, true
}

// withRow returns a copy of live that has the fields of row.
func withRow(live, row *unstructured.Unstructured) *unstructured.Unstructured {
	wanted := live.DeepCopy()
	spec, given := child(wanted.Object, "spec"), child(row.Object, "spec")
	for _, field := range RowFields() {
		value, set := given[field]
		switch {
		case field == "price" && samePrice(child(spec, field), child(given, field)):
		case set:
			spec[field] = value
		default:
			delete(spec, field)
		}
	}
	return wanted
}

// samePrice compares amounts, because a row prints 4.50 as 4.5 and leaves out a price of 0.
func samePrice(stored, given map[string]any) bool {
	for _, field := range []string{"perGB", "perHour", "perRequest"} {
		old, _ := stored[field].(string)
		text, _ := given[field].(string)
		amount, _ := money.Parse(old)
		if text != old && text != amount.String() && (text != "" || amount != 0) {
			return false
		}
	}
	return true
}
