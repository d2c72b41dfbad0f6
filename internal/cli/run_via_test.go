//go:build unix

package cli

import (
	"net/http"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

func TestRun_ReportsAFailingViaProxyOnce(t *testing.T) {
	if tier.Quick() {
		t.Skip("the run waits 20 seconds for its proxies")
	}
	t.Parallel()
	via := servers.Site(t, servers.AnyPort, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Proxy-Authenticate", "NTLM")
		w.WriteHeader(http.StatusProxyAuthRequired)
	})

	// Only the --via proxy is told this address. An entry on loopback would bypass it.
	j := newRunRig(t, nil).run(t, "true", "--via", via, "--proxy", "192.0.2.1:8080", "--probe-url=http://probe.test/")

	const message = "offers only NTLM"
	inSummary := strings.Join(j.Messages, "\n")
	if j.ExitCode != exit.Unreachable || strings.Count(j.notes, message) != 1 || !strings.Contains(inSummary, message) {
		t.Errorf("want the message once in the notes, and in the summary; got %v", j)
	}
}
