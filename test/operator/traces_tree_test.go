package operator

import (
	"encoding/hex"
	"fmt"
	"slices"

	common "go.opentelemetry.io/proto/otlp/common/v1"
	traces "go.opentelemetry.io/proto/otlp/trace/v1"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/otlptest"
)

// tree indexes spans, so that their parents can be found.
type tree struct {
	all  []otlptest.Span
	byID map[string]otlptest.Span
	// types maps the name of each provider to its type.
	types map[string]string
}

func treeOf(spans []otlptest.Span, types map[string]string) *tree {
	t := &tree{all: spans, byID: map[string]otlptest.Span{}, types: types}
	for _, s := range spans {
		t.byID[string(s.GetSpanId())] = s
	}
	return t
}

// path returns the span names from the root of the trace down to s. A span that names a provider
// has the provider's type appended.
func (t *tree) path(s otlptest.Span) string {
	name := s.GetName()
	if entry := value(s, "provider.name"); entry != "" {
		name += "[" + t.types[entry] + "]"
	}
	switch above := t.byID[string(s.GetParentSpanId())]; {
	case above.Span != nil:
		return t.path(above) + " > " + name
	case hex.EncodeToString(s.GetParentSpanId()) == clientSpan:
		return "client > " + name
	case len(s.GetParentSpanId()) > 0:
		return "? > " + name
	}
	return name
}

// entry returns the provider that a span or its nearest ancestor names, or "" if none does.
func (t *tree) entry(s otlptest.Span) string {
	for s.Span != nil {
		if entry := value(s, "provider.name"); entry != "" {
			return entry
		}
		s = t.byID[string(s.GetParentSpanId())]
	}
	return ""
}

// codeOf returns a span's status code: Unset, Ok or Error.
func codeOf(s otlptest.Span) string {
	switch s.GetStatus().GetCode() {
	case traces.Status_STATUS_CODE_OK:
		return "Ok"
	case traces.Status_STATUS_CODE_ERROR:
		return "Error"
	default:
		return "Unset"
	}
}

// value returns a span's attribute as text, or "" if the span lacks it.
func value(s otlptest.Span, key string) string {
	for _, kv := range s.GetAttributes() {
		if kv.GetKey() == key {
			return textOf(kv.GetValue())
		}
	}
	return ""
}

func textOf(v *common.AnyValue) string {
	switch v := v.GetValue().(type) {
	case *common.AnyValue_StringValue:
		return v.StringValue
	case *common.AnyValue_IntValue:
		return fmt.Sprint(v.IntValue)
	case *common.AnyValue_BoolValue:
		return fmt.Sprint(v.BoolValue)
	default:
		return fmt.Sprintf("unexpected %T", v)
	}
}

// keys returns the sorted names of a span's attributes.
func keys(s otlptest.Span) (out []string) {
	for _, kv := range s.GetAttributes() {
		out = append(out, kv.GetKey())
	}
	slices.Sort(out)
	return out
}
