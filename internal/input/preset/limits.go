package preset

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"k8s.io/utils/ptr"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

// Limits has what a vendor's documentation forbids. The zero value forbids nothing.
type Limits struct {
	// MaxAge is the longest time for which the vendor keeps an exit.
	MaxAge *v1alpha1.Duration `json:"maxAge,omitempty"`
	// IDLength is the only length that an ID can have.
	IDLength    int32 `json:"idLength,omitempty"`
	MaxIDLength int32 `json:"maxIDLength,omitempty"`
	DigitsOnly  bool  `json:"digitsOnly,omitempty"`
	// Countries has the vendor's own codes by those of ISO 3166-1 that it does not know.
	Countries map[string]string `json:"countries,omitempty"`
	// UsernameParameter is what the vendor's examples append to a user name, and conflicts with
	// what the template appends.
	UsernameParameter *Parameter `json:"usernameParameter,omitempty"`
}

// Parameter is a part of a user name. Pattern is a regular expression for its lower-case form.
type Parameter struct {
	Pattern string `json:"pattern"`
	Example string `json:"example"`
}

// Check returns an error that names the flag of epx create vendor by which r exceeds the limits.
func (l *Limits) Check(r *v1alpha1.Rotating) error {
	id := ptr.Deref(r.ID, v1alpha1.RotatingID{})
	length := ptr.Deref(id.Length, v1alpha1.DefaultIDLength)
	switch {
	case l.MaxAge != nil && r.MaxAge != nil && r.MaxAge.Seconds() > l.MaxAge.Seconds():
		return fmt.Errorf("--max-age must be at most %.0fm, because this vendor keeps no exit for longer",
			l.MaxAge.Minutes())
	case l.IDLength > 0 && length != l.IDLength:
		return fmt.Errorf("--id-length must be %d for this vendor", l.IDLength)
	case l.MaxIDLength > 0 && length > l.MaxIDLength:
		return fmt.Errorf("--id-length must be at most %d for this vendor", l.MaxIDLength)
	case l.DigitsOnly && id.Alphabet == v1alpha1.AlphabetAlphanumeric:
		return errors.New("--id-letters cannot be used, because this vendor's IDs are numbers")
	}

	for _, country := range r.Choices["country"] {
		if own := l.Countries[strings.ToLower(country)]; own != "" {
			return fmt.Errorf("--choice must have country=%s in place of %s, which this vendor does not know",
				own, country)
		}
	}
	return nil
}

// CheckUsername returns an error if the name has a parameter. The error does not show the name.
func (l *Limits) CheckUsername(name string) error {
	if p := l.UsernameParameter; p != nil && regexp.MustCompile(p.Pattern).MatchString(strings.ToLower(name)) {
		return fmt.Errorf("the user name has a parameter such as %s; give that of the account, without parameters",
			p.Example)
	}
	return nil
}
