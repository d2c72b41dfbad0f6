package embedded

import (
	"context"
	"errors"
	"net"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/metrics"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/usage"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/version"
)

// recorder has those of the operator's metrics that concern the engine.
type recorder struct {
	*metrics.Metrics
	registry *prometheus.Registry
}

func (in *Instance) newRecorder(proxies *fleet.Store) (r recorder, err error) {
	r.registry = prometheus.NewRegistry()
	r.registry.MustRegister(collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	r.Metrics, err = metrics.New(r.registry, proxies, func() lease.Stats { return in.engine.Ledger.Stats() })
	return r, err
}

// serveMetrics serves the engine's metrics, if the options have an address for them.
func (in *Instance) serveMetrics(ctx context.Context) error {
	if in.o.EngineMetrics == "" {
		return nil
	}

	e, r := in.engine, in.recorder.registry
	leading := func() bool { return true }
	err := errors.Join(
		metrics.RegisterEngine(r, e.Health),
		metrics.RegisterBudgets(r, &e.Budgets, clock.RealClock{}, leading),
		metrics.RegisterProcess(r, metrics.Build{Version: version.Text(), Revision: version.Commit()}, leading),
		metrics.RegisterPacing(r, func() map[types.NamespacedName]usage.Pacing {
			return usage.PacingBySite(e.Pace.Statuses(time.Now()), e.Sites.Index())
		}),
	)
	if err != nil {
		return err
	}

	l, err := (&net.ListenConfig{}).Listen(ctx, "tcp", in.o.EngineMetrics)
	if err != nil {
		return err
	}

	server := &http.Server{Handler: in.recorder.Handler(r), ReadTimeout: 10 * time.Second, WriteTimeout: time.Minute}
	in.run(ctx, func(ctx context.Context) error {
		defer context.AfterFunc(ctx, func() { _ = server.Close() })()
		return server.Serve(l)
	})
	return nil
}
