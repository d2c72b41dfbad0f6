package embedded

import (
	"context"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/health"
)

type proberWithoutSockets struct{ health.Prober }

func (proberWithoutSockets) Probe(context.Context, health.Target) health.Result {
	return health.Result{Message: "no socket is left", Inconclusive: true, OutOfSockets: true}
}

func TestProbeLog_ALackOfSocketsCountsAgainstNoProxy(t *testing.T) {
	log := newProbeLog(proberWithoutSockets{})
	log.Probe(t.Context(), health.Target{})

	err := &NoneWorksError{Failures: log.failuresOf([]*fleet.Proxy{{}})}
	if err.Failing > 0 || !strings.Contains(err.Error(), "no socket is left") {
		t.Errorf("%d proxies have failed, and the error is %q", err.Failing, err)
	}
}
