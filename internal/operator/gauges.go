package operator

import (
	"errors"

	"k8s.io/apimachinery/pkg/types"
	ctrlmetrics "sigs.k8s.io/controller-runtime/pkg/metrics"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/health"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/metrics"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/server"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/server/listener"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/usage"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/version"
)

// gauges registers the metrics whose values are computed at each scrape.
func (a *app) gauges(engine *health.Engine, api *server.API, discovery *listener.Listener, p principals) error {
	r := ctrlmetrics.Registry
	serves := func() bool { return isClosed(a.mgr.Elected()) && a.leadership.Serves() }
	leads := func() bool { return isClosed(a.mgr.Elected()) && a.leadership.InTerm() }
	errs := []error{
		metrics.RegisterEngine(r, engine),
		metrics.RegisterGuards(r, a.providers),
		metrics.RegisterManaged(r, a.store, a.managed),
		metrics.RegisterConnections(r, discovery.Connections),
		metrics.RegisterGateways(r, api.ConnectedGateways),
		metrics.RegisterPacing(r, func() map[types.NamespacedName]usage.Pacing {
			return usage.PacingBySite(a.core.Pace.Statuses(a.clock.Now()), a.core.Sites.Index())
		}),
		metrics.RegisterBudgets(r, &a.core.Budgets, a.clock, serves),
		metrics.RegisterSpans(r, a.spans),
		metrics.RegisterProcess(r,
			metrics.Build{Version: version.Text(), Revision: version.Commit()}, a.managesInstances),
		metrics.RegisterCutOff(r, a.leadership.CutOffSince),
		metrics.RegisterUnreadable(r, a.caches.unreadableSince),
	}

	if a.o.leaderElect {
		errs = append(errs, metrics.RegisterElection(r, a.o.leaderID, leads))
	}
	if len(a.certificates) > 0 {
		errs = append(errs, metrics.RegisterCertificates(r, a.certificates))
	}
	if p.tokens() != nil {
		errs = append(errs, metrics.RegisterTokens(r, p.accepted))
	}
	return errors.Join(errs...)
}

// managed reports whether the operator manages the Proxies of the given namespace and provider. It
// does not block.
func (a *app) managed(namespace, provider string) bool {
	h, ok := a.providers.Lookup(provider)
	return ok && h.Allowed(namespace)
}
