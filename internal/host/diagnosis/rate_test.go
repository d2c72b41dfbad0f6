package diagnosis_test

import (
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/host/diagnosis"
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
