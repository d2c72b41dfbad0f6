package importer

import (
	"encoding/json"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

// annotationImported records the settings of the last import as JSON, so that the next one can tell them from a user's edits.
const annotationImported = v1alpha1.Group + "/imported"

// settings are the fields of a Proxy that both an import and a user can set. A zero value is not set.
type settings struct {
	Attributes    map[string]string `json:"attributes,omitempty"`
	MaxLeases     int32             `json:"maxLeases,omitempty"`
	ProbeURL      string            `json:"probeURL,omitempty"`
	ProbeInterval time.Duration     `json:"probeInterval,omitempty"`
	ObserveExit   bool              `json:"observeExit,omitempty"`
}

// applyTo changes the fields of p in which s differs from the last import.
func (s settings) applyTo(p *v1alpha1.Proxy) {
	var last settings
	// Without a readable record, every setting counts as new.
	_ = json.Unmarshal([]byte(p.Annotations[annotationImported]), &last)
	record, _ := json.Marshal(s) //nolint:errchkjson // strings and numbers always encode
	metav1.SetMetaDataAnnotation(&p.ObjectMeta, annotationImported, string(record))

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

// merge returns the new value of a field. A user's edit stays until the import asks for a different value than it did last time.
func merge[T comparable](live, last, wanted T) T {
	var unset T
	if wanted == last || wanted == unset && live != last {
		return live
	}
	return wanted
}
