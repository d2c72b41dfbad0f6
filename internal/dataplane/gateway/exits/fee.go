package exits

import (
	"sync/atomic"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/transport"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/limits/accounting"
)

// Fee is the price per request of one try. Only the goroutine that sends the try may call Reserve
// and Settle. Any goroutine may call the other methods.
type Fee struct{ t *Try }

// feeState is the part of a Try that belongs to Fee.
type feeState struct {
	reserved atomic.Bool
	// open is the reservation of the price in the Budgets. It is nil before Reserve and after Settle.
	open *accounting.Reservation
}

// FeeOf returns the Fee of t.
func FeeOf(t *Try) Fee { return Fee{t} }

// Applies reports whether the proxy has a price per request.
func (f Fee) Applies() bool { return f.t.spec.PerRequest > 0 }

// WasReserved reports whether Reserve has let the request be sent.
func (f Fee) WasReserved() bool { return f.t.fee.reserved.Load() }

// Reserve takes the price from the Budgets once, right before the request is sent. It cuts the try
// instead if other requests have spent its Budget while it was connecting. Settle must follow.
func (f Fee) Reserve() {
	t := f.t
	if !f.Applies() || f.WasReserved() || t.WasCut() {
		return
	}

	reservation, isOpen := t.exit.Proxy.Coverage().Reserve(t.client.Payer(), t.spec.PerRequest, t.m.o.Clock.Now())
	if !isOpen {
		t.Cut()
		return
	}

	t.fee.reserved.Store(true)
	t.fee.open = &reservation
	if !t.spec.Rotating.HasFreeErrors() {
		// No response can make the request free, so charge it at once. A price that is only reserved
		// does not count towards ending a run whose Budget is spent.
		reservation.Charge()
	}
}

// Settle is called at the end of the round trip, and returns what the request has cost. fault is
// nil if there is a response. Only an error response of the vendor itself can be free, because some
// vendors also bill a request that is abandoned.
func (f Fee) Settle(fault *transport.Fault) money.Amount {
	t, reservation := f.t, f.t.fee.open
	if reservation == nil {
		return 0
	}

	t.fee.open = nil
	if fault != nil && fault.Cause == transport.Explained && t.spec.Rotating.HasFreeErrors() {
		reservation.Release()
		return 0
	}

	reservation.Charge()
	t.m.o.Usage.AddCost(t.UsageKey(), t.spec.PerRequest)
	return t.spec.PerRequest
}

// coversRest reports whether the rest of the try is already paid for, so that it costs nothing more
// to a Budget that allows no further spending. Cutting such a try would only waste the price that
// has been reserved for it.
func (f Fee) coversRest(now time.Time) bool {
	p := f.t.exit.Proxy
	return f.WasReserved() && p.PerGB() == 0 && !p.Coverage().StopsBytes(f.t.client.Payer(), now)
}
