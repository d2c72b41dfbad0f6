package exits

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
)

// Fee is the price per request of one try. Any goroutine may use it.
type Fee struct{ t *Try }

// FeeOf returns the Fee of t.
func FeeOf(t *Try) Fee { return Fee{t} }

// Applies reports whether the proxy has a price per request.
func (f Fee) Applies() bool { return f.t.spec.PerRequest > 0 }

// IsPaid reports whether Pay has counted the price.
func (f Fee) IsPaid() bool { return f.t.feePaid.Load() }

// Pay counts the price once, right before the request is sent, because some vendors also bill a request that is given up. It cuts the try
// instead if other requests have spent its Budget while it was connecting.
func (f Fee) Pay() {
	switch t := f.t; {
	case !f.Applies(), f.IsPaid(), t.WasCut():
	case t.exit.Proxy.Coverage().ChargeIfOpen(t.client.Principal, budget.Spend{Cost: t.spec.PerRequest}, t.m.o.Clock.Now()):
		t.feePaid.Store(true)
		t.m.o.Usage.AddCost(t.UsageKey(), t.spec.PerRequest)
	default:
		t.Cut()
	}
}

// coversRest reports whether the try adds nothing more to a Budget that is closed, so that cutting it would only waste its price.
func (f Fee) coversRest(now time.Time) bool {
	p := f.t.exit.Proxy
	return f.IsPaid() && p.PerGB() == 0 && !p.Coverage().StopsBytes(f.t.client.Principal, now)
}
