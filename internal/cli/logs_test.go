package cli

import (
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
)

func TestLogs_OfAStoppedInstallation(t *testing.T) {
	writeFile(t, stoppedUp(t), "logs/egress-gateway.log", "first\nlast\x1b\n")
	runSteps(t, nil, []step{
		{"logs", 0, `^\[gateway\] first\n\[gateway\] last \n$`},
		{"logs egress-gateway --tail 1", 0, `^last \n$`},
		{"logs etcd", exit.NotFound, `has no log of etcd`},
	})
}
