package policy

import (
	"strings"
	"testing"
)

func TestCountryHint_SuggestsTheSpellingThatProxiesHave(t *testing.T) {
	for _, c := range []struct{ selected, known, want string }{
		{"DE", "de", "; use country=de instead"},
		{"de", "DE", "; use country=DE instead"},
		{"UK", "gb", "; use country=gb instead"},
		{"uk", "de", "; use country=gb instead"},
		{"gb", "uk", "; use country=uk instead"},
		{"uk", "uk", ""},
		{"FR", "de", ""},
	} {
		got := CountryHint(c.selected, []string{c.known})
		if advice := strings.TrimPrefix(got, "the known countries are "+c.known); advice != c.want {
			t.Errorf("the hint for %s is %q, want the advice %q", c.selected, got, c.want)
		}
	}
}
