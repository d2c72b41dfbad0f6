package cli

import (
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

func TestTop_RoundsCosts(t *testing.T) {
	if got := costCell(&client.ActivityRow{CostPerHour: "0", BytesDown: 1}); got != "unknown" {
		t.Errorf("traffic without a price costs %s", got)
	}
	for cost, want := range map[string]string{"0": "0", "0.0004": "<0.001", "0.0185": "0.019", "0.9999": "1.000", "12.345": "12.35"} {
		if got := costCell(&client.ActivityRow{CostPerHour: cost}); got != want {
			t.Errorf("%s is shown as %s, want %s", cost, got, want)
		}
	}
}

func TestTop_RejectsInvalidFlags(t *testing.T) {
	for _, flag := range []string{"--by=proxy", "--site=", "--site=a,b"} {
		name, _, _ := strings.Cut(flag, "=")
		if _, stderr, code := runUsage("top " + flag); code != exitInvalid || !strings.Contains(stderr, name+" must be") {
			t.Errorf("%s: exit code %d, %s", flag, code, stderr)
		}
	}
}
