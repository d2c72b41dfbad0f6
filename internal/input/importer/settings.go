package importer

import (
	"encoding/json"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/change"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/pricing"
)

// settings are the fields of a Proxy that both an import and a user can set. A zero value is not set.
type settings struct {
	Attributes    map[string]string `json:"attributes,omitempty"`
	MaxLeases     int32             `json:"maxLeases,omitempty"`
	ProbeURL      string            `json:"probeURL,omitempty"`
	ProbeInterval time.Duration     `json:"probeInterval,omitempty"`
	ObserveExit   bool              `json:"observeExit,omitempty"`
	Rotating      bool              `json:"rotating,omitempty"`
	// Pricing outlasts an import without its flags, because a lost tier or price would cost money
	// unnoticed.
	Pricing pricing.Flags `json:"pricing,omitzero"`
}

// lastImport returns the settings that p was last imported with. Without a readable record, every
// setting counts as new.
func lastImport(p *v1alpha1.Proxy) (last settings) {
	if record := p.Annotations[change.AnnotationImported]; record != "" {
		_ = json.Unmarshal([]byte(record), &last)
	}
	return last
}

// sourcePricing returns the tier and prices that the newest of the proxies was last imported with.
func sourcePricing(proxies []*v1alpha1.Proxy) pricing.Flags {
	if len(proxies) == 0 {
		return pricing.Flags{}
	}
	newest := slices.MaxFunc(proxies, func(x, y *v1alpha1.Proxy) int {
		return x.CreationTimestamp.Compare(y.CreationTimestamp.Time)
	})
	return lastImport(newest).Pricing
}

// applyTo changes the fields of p in which s differs from the last import.
func (s settings) applyTo(p *v1alpha1.Proxy) {
	last := lastImport(p)
	s.Pricing = s.Pricing.Or(last.Pricing)
	record, _ := json.Marshal(s) //nolint:errchkjson // strings and numbers always encode
	metav1.SetMetaDataAnnotation(&p.ObjectMeta, change.AnnotationImported, string(record))

	spec := &p.Spec
	if spec.Attributes == nil {
		spec.Attributes = map[string]v1alpha1.AttributeValue{}
	}
	for key, value := range last.Attributes {
		if _, wanted := s.Attributes[key]; !wanted && string(spec.Attributes[key]) == value {
			delete(spec.Attributes, key)
		}
	}
	for key, value := range s.Attributes {
		if old, had := last.Attributes[key]; !had || old != value {
			spec.Attributes[key] = v1alpha1.AttributeValue(value)
		}
	}

	limit := merge(spec.LeaseCap(), last.MaxLeases, s.MaxLeases)
	if spec.MaxConcurrentLeases = nil; limit != 0 {
		spec.MaxConcurrentLeases = &limit
	}

	spec.Rotating = mergeRotating(spec.Rotating, last.Rotating, s.Rotating)

	if tier := s.Pricing.SpecTier(); tier != last.Pricing.SpecTier() {
		spec.Tier = tier
	}
	price := ptr.Deref(spec.Price, v1alpha1.Price{})
	price.PerGB = merge(price.PerGB, last.Pricing.PerGB, s.Pricing.PerGB)
	price.PerHour = merge(price.PerHour, last.Pricing.PerHour, s.Pricing.PerHour)
	price.PerRequest = merge(price.PerRequest, last.Pricing.PerRequest, s.Pricing.PerRequest)
	if price != (v1alpha1.Price{}) {
		spec.Price = &price
	}

	before := ptr.Deref(spec.HealthCheck, v1alpha1.HealthCheck{})
	check := before
	check.URL = merge(check.URL, last.ProbeURL, s.ProbeURL)
	check.ObserveExit = merge(check.ObserveExit, last.ObserveExit, s.ObserveExit)
	live := ptr.Deref(check.Interval, v1alpha1.Duration{}).Duration.Duration
	if interval := merge(live, last.ProbeInterval, s.ProbeInterval); interval == 0 {
		check.Interval = nil
	} else if interval != live {
		check.Interval = v1alpha1.NewDuration(interval)
	}
	if check != before {
		spec.HealthCheck = &check
	}
}

// mergeRotating is merge for spec.rotating, whose empty value declares a new exit for each
// connection. A user's templates and rules stay.
func mergeRotating(live *v1alpha1.Rotating, last, wanted bool) *v1alpha1.Rotating {
	empty := &v1alpha1.Rotating{}
	switch {
	case live != nil && !equality.Semantic.DeepEqual(live, empty):
		return live
	case merge(live != nil, last, wanted):
		return empty
	}
	return nil
}

// merge returns the new value of a field. A user's edit stays until the import asks for a different
// value than it did last time.
func merge[T comparable](live, last, wanted T) T {
	var unset T
	if wanted == last || wanted == unset && live != last {
		return live
	}
	return wanted
}
