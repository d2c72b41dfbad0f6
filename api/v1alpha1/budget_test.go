package v1alpha1_test

import (
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/api/resource"
	"sigs.k8s.io/yaml"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
)

func budget(t *testing.T, fields string) object {
	t.Helper()
	spec := object{"period": "Day"}
	if err := yaml.Unmarshal([]byte("{"+fields+"}"), &spec); err != nil {
		t.Fatal(err)
	}
	return build(spec, []edit{top("kind", v1alpha1.KindBudget)})
}

// amounts returns a manifest for each field that holds an Amount, by the path of that field.
func amounts(t *testing.T, text string) map[string]object {
	t.Helper()
	all := map[string]object{"spec.maxCost": budget(t, `maxCost: "`+text+`"`)}
	for _, field := range []string{"perGB", "perHour"} {
		all["spec.price."+field] = external(set("price."+field, text))
		all["spec.template.spec.price."+field] = pool(t, `template: {spec: {provider: local, price: {`+field+`: "`+text+`"}}}`)
	}
	return all
}

// The operator ignores parse errors, so admission must accept nothing that it cannot parse.
func TestAmount_IsADecimalNumber(t *testing.T) {
	ns := newNamespace(t)
	for _, text := range []string{"0", "4.5", "007", "999999999.999999999"} {
		for _, manifest := range amounts(t, text) {
			mustCreate(t, ns, manifest)
		}
		if _, err := money.Parse(text); err != nil {
			t.Errorf("%s: %v", text, err)
		}
	}
	for _, text := range []string{"", "-1", "$4", "4 EUR", "4,5", ".5", "4.", "1e3", "4\n", "1000000000", "0.0000000001"} {
		for field, manifest := range amounts(t, strings.ReplaceAll(text, "\n", `\n`)) {
			_, err := create(t, ns, manifest)
			wantRejected(t, err, field, "must be a decimal number", text)
		}
	}
}

func TestSize_IsANumberOfBytes(t *testing.T) {
	ns := newNamespace(t)
	for text, want := range map[string]int64{
		"0": 0, "1.5k": 1500, "50G": 50e9, "512Mi": 512 << 20, "999999Ti": 999999 << 40, "999999999999999999": 999999999999999999,
	} {
		mustCreate(t, ns, budget(t, `maxBytes: "`+text+`"`))
		if got, err := resource.ParseQuantity(text); err != nil || got.Value() != want {
			t.Errorf("%s is %d bytes (%v), want %d", text, got.Value(), err, want)
		}
	}
	for _, text := range []string{"", "-1G", "50GB", "50 G", "50g", "500m", "1.5", "G", "1e9", `1G\n`, "1000000T", "9223372036854775808"} {
		_, err := create(t, ns, budget(t, `maxBytes: "`+text+`"`))
		wantRejected(t, err, "spec.maxBytes", "must be a size such as 50G", text)
	}
}

func TestTier_IsBetween0And9(t *testing.T) {
	ns := newNamespace(t)
	for text, want := range map[string]string{"0": "", "9": "", "-1": "greater than or equal to 0", "10": "less than or equal to 9"} {
		var tier int64
		if err := yaml.Unmarshal([]byte(text), &tier); err != nil {
			t.Fatal(err)
		}
		for field, manifest := range map[string]object{
			"spec.tier":               managed(set("tier", tier)),
			"spec.template.spec.tier": pool(t, `template: {spec: {provider: local, tier: `+text+`}}`),
			"spec.maxTier":            site(t, `maxTier: `+text),
		} {
			if want == "" {
				mustCreate(t, ns, manifest)
				continue
			}
			_, err := create(t, ns, manifest)
			wantRejected(t, err, field, want, text)
		}
	}
}

func TestBudget_RejectsBadValuesWithTheFieldName(t *testing.T) {
	ns := newNamespace(t)
	mustCreate(t, ns, budget(t, `period: Month, maxCost: "1", selector: {example.com/source: acme}, principals: [a, b]`))
	for _, c := range []struct{ fields, field, want string }{
		{``, "spec", "exactly one of maxCost and maxBytes"},
		{`maxCost: "1", maxBytes: 1G`, "spec", "exactly one of maxCost and maxBytes"},
		{`maxCost: "1", selector: {"a b": c}`, "spec.selector", "keys must have the form"},
		{`maxCost: "1", principals: [""]`, "spec.principals[0]", "at least 1"},
		{`maxCost: "1", principals: [Shop Team]`, "spec.principals[0]", "should match"},
		{`maxCost: "1", principals: [a, a]`, "spec.principals[1]", "Duplicate value"},
	} {
		_, err := create(t, ns, budget(t, c.fields))
		wantRejected(t, err, c.field, c.want, c.fields)
	}
	// After these errors, the API server adds that it has not checked the other rules.
	for fields, want := range map[string]string{
		`maxCost: "1", period: Week`: `spec.period: Unsupported value: "Week": supported values: "Day", "Month"`,
		`maxCost: "1", period: null`: "spec.period: Required",
		`maxCost: 20`:                "spec.maxCost in body must be of type string",
		`maxBytes: 1000`:             "spec.maxBytes in body must be of type string",
	} {
		if _, err := create(t, ns, budget(t, fields)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", fields, err, want)
		}
	}
}
