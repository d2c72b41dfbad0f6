package diagnosis_test

import (
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/diagnosis"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/manifest"
)

func TestPerSecond_GivesEveryRateInOneUnit(t *testing.T) {
	for text, want := range map[string]string{
		"43/s": "43/s", "276/m": "4.6/s", "60/m": "1/s", "52/m": "0.87/s", "10/h": "0.0028/s", "": "",
	} {
		if got := diagnosis.PerSecond(text); got != want {
			t.Errorf("%q is %q, want %q", text, got, want)
		}
	}
}

func TestPerSecond_PrintsOnlyRatesThatTheFlagsAccept(t *testing.T) {
	for perSecond := 1e-5; perSecond < 999_999; perSecond *= 1.003 {
		learned := site.RateOf(perSecond).String()
		for _, printed := range []string{learned, diagnosis.PerSecond(learned)} {
			if _, err := manifest.ParseRate(printed); err != nil {
				t.Fatalf("%g a second is printed as %q, which %v", perSecond, printed, err)
			}
		}
	}
}
