package exits

import (
	"sync/atomic"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/accounting"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/transport"
)

// Fee is the price per request of one try. Reserve and Settle belong to the goroutine that sends
// the try, and any goroutine may call the other methods.
type Fee struct{ t *Try }

// feeState is the part of a Try that belongs to Fee.
type feeState struct {
	reserved atomic.Bool
	// open is nil before Reserve and after Settle.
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

	reservation, isOpen := t.exit.Proxy.Coverage().Reserve(t.client.Principal, t.spec.PerRequest, t.m.o.Clock.Now())
	if !isOpen {
		t.Cut()
		return
	}

	t.fee.reserved.Store(true)
	t.fee.open = &reservation
	if !t.spec.Rotating.HasFreeErrors() {
		// No response can make it free, and an older operator would overlook a pending price.
		reservation.Charge()
	}
}

// Settle takes the end of the round trip, whose fault is nil if there is a response, and returns
// what the request has cost. Only the vendor's own error can be free, because some vendors also
// bill a request that is given up.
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

// coversRest reports whether the try adds nothing more to a Budget that is closed, so that cutting
// it would only waste its price.
func (f Fee) coversRest(now time.Time) bool {
	p := f.t.exit.Proxy
	return f.WasReserved() && p.PerGB() == 0 && !p.Coverage().StopsBytes(f.t.client.Principal, now)
}
