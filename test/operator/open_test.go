package operator

import (
	"path/filepath"
	"regexp"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

func TestOpenAPI_ListensOnLoopbackByDefault(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	p := launch(t, filepath.Join(binaries, "operator"), []string{"KUBECONFIG=" + kubeconfig, "DISCOVERY_TOKEN="},
		"--providers-config", tempFile(t, "providers.yaml", noProviders), "--namespace", w.ns, "--installation-id", w.ns,
		"--health-probe-bind-address=0", "--metrics-bind-address=0")

	// The port is fixed. If another program has it, the error names the address instead.
	listening := regexp.MustCompile(`(?:the discovery API is open.*"address":"|listen tcp )(\S*:8090)`)
	eventually.True(t, "the log names the address", func() bool { return listening.MatchString(p.log.String()) })
	if got := listening.FindStringSubmatch(p.log.String())[1]; got != "127.0.0.1:8090" {
		t.Errorf("the API listens on %s", got)
	}
}
