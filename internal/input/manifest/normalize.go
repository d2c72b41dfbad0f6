package manifest

import (
	"strconv"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/pricing"
)

// normalize lets a file spell amounts, sizes, periods and rates as flags can. It leaves other
// values for the validation to reject.
func normalize(o Object) {
	spec := child(o.Object, "spec")
	switch o.GetKind() {
	case v1alpha1.KindBudget:
		quoteNumbers(spec, "maxCost", "maxBytes")
		rewrite(spec, "maxBytes", pricing.ParseSize)
		rewrite(spec, "period", pricing.ParsePeriod)
	case v1alpha1.KindSite:
		rates := child(spec, "rateLimit")
		for field := range rates {
			rewrite(rates, field, func(text string) (v1alpha1.Rate, bool) {
				rate, err := ParseRate(text)
				return rate, err == nil
			})
		}
	case kindProxy, v1alpha1.KindProxyPool:
		quoteNumbers(child(proxySpec(o.Unstructured), "price"), "perGB", "perHour", "perRequest")
	}
}

// exactDigits is the number of decimal digits that always survive a float64.
const exactDigits = 15

// quoteNumbers turns numbers into strings, except for one that is so long that the parser may have
// rounded it.
func quoteNumbers(fields map[string]any, names ...string) {
	for _, name := range names {
		switch number := fields[name].(type) {
		case int64:
			fields[name] = strconv.FormatInt(number, 10)
		case float64:
			if text := strconv.FormatFloat(number, 'f', -1, 64); len(text) <= exactDigits+len(".") {
				fields[name] = text
			}
		}
	}
}

func rewrite[T ~string](fields map[string]any, name string, parse func(string) (T, bool)) {
	text, _ := fields[name].(string)
	if value, ok := parse(text); ok {
		fields[name] = string(value)
	}
}
