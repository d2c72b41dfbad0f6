// Package preset holds spec.rotating for the vendors whose grammar is documented.
package preset

import (
	_ "embed" // for presets.yaml
	"fmt"
	"strconv"
	"strings"
	"time"

	"sigs.k8s.io/yaml"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

//go:embed presets.yaml
var data []byte

// Preset describes one vendor. It is the form of epx get presets -o json.
type Preset struct {
	Name string `json:"name"`
	// Login shows the form of the account's credentials.
	Login string `json:"login"`
	// Sources are the URLs of the vendor's documentation.
	Sources []string `json:"sources"`
	// Checked is the day on which the preset was last compared with that documentation, as YYYY-MM-DD.
	Checked string `json:"checked"`
	// Deprecated says why the preset is no longer a choice, if it is not. Its name keeps working.
	Deprecated string `json:"deprecated,omitempty"`
	// Tested says that the preset has run against the real vendor.
	Tested bool `json:"tested"`
	// BillsRequests says that the vendor has a price per request.
	BillsRequests bool `json:"billsRequests,omitempty"`
	// Rotating can have {minutes} and {seconds} in its templates, and {countries} among its
	// choices, which Spec replaces.
	Rotating v1alpha1.Rotating `json:"rotating"`
	Limits   Limits            `json:"limits,omitzero"`
}

// All returns the presets in the order of their names. The result is the caller's own.
func All() ([]Preset, error) {
	var presets []Preset
	if err := yaml.UnmarshalStrict(data, &presets); err != nil {
		return nil, fmt.Errorf("reading the built-in presets: %w", err)
	}
	return presets, nil
}

// Spec returns spec.rotating with templates that ask the vendor to keep an exit for at least
// maxAge. If that is nil, the preset's applies.
func (p *Preset) Spec(maxAge *v1alpha1.Duration) *v1alpha1.Rotating {
	r := p.Rotating.DeepCopy()
	if maxAge != nil {
		r.MaxAge = maxAge
	}

	age := v1alpha1.DefaultMaxAge
	if r.MaxAge != nil {
		age = r.MaxAge.Duration.Duration
	}

	roundedUp := func(unit time.Duration) string { return strconv.FormatInt(int64((age+unit-1)/unit), 10) }
	lifetime := strings.NewReplacer("{minutes}", roundedUp(time.Minute), "{seconds}", roundedUp(time.Second))
	r.Username = lifetime.Replace(r.Username)
	r.Password = lifetime.Replace(r.Password)
	for key, values := range r.Choices {
		r.Choices[key] = p.Limits.withCountries(values)
	}
	return r
}
