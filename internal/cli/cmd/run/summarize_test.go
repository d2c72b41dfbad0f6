package run

import (
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/embedded"
)

func TestFailingProxies_NamesTheViaProxyOnlyForTimeoutsBehindIt(t *testing.T) {
	for _, c := range []struct {
		reason       string
		hasVia, want bool
	}{
		{reason: v1alpha1.ReasonTimeout, hasVia: true, want: true},
		{reason: v1alpha1.ReasonTimeout},
		{reason: v1alpha1.ReasonProxyAuthFailed, hasVia: true},
	} {
		lines := failingProxies(embedded.Failures{Proxies: 9, Failing: 2, Alike: 2, Reason: c.reason, HasVia: c.hasVia})
		if got := strings.Contains(strings.Join(lines, "\n"), "--via"); got != c.want {
			t.Errorf("%+v: got %q", c, lines)
		}
	}
}
