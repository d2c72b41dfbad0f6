package usage

import (
	"context"
	"math"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

// meterInterval is how often a Meter reads the fleet. It is therefore the precision with which the
// billed lifetime of an instance is known.
const meterInterval = 10 * time.Second

// Meter is a manager runnable that tells an Archive what the fleet costs per hour. Start it once
// the fleet has been read.
type Meter struct {
	Archive *Archive
	Fleet   *fleet.Store
}

// Start passes the fleet's proxies to the Archive every meterInterval, until ctx ends.
func (m *Meter) Start(ctx context.Context) error {
	tick := time.NewTicker(meterInterval)
	defer tick.Stop()

	for {
		m.Archive.SetFleet(m.Fleet.Select("", nil))
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
	}
}

// NeedLeaderElection is true, because only the leader counts usage.
func (*Meter) NeedLeaderElection() bool { return true }

// rates holds the price per hour of each proxy group.
type rates map[string]money.Amount

// meter tracks how far an Archive has charged the hourly prices of proxies.
type meter struct {
	rates rates
	// until is the time up to which the proxies' hourly prices have been charged.
	until time.Time
	// outageFrom is when the previous leader stopped charging the proxies' hourly prices. The time
	// without a leader is charged once both outageFrom and its end, outageTo, are known.
	outageFrom time.Time
	// outageTo is when this leader began to charge the hourly prices.
	outageTo    time.Time
	outageRates rates
}

// SetFleet tells the Archive which proxies exist from now on, so that it charges their hourly
// prices. The proxies of the first call are also taken to have existed while there was no leader.
func (a *Archive) SetFleet(proxies []*fleet.Proxy) {
	next := rates{}
	for _, p := range proxies {
		if p.Price.PerHour > 0 && billed(p) {
			group := GroupOf(p)
			next[group] = next[group].Plus(p.Price.PerHour)
		}
	}

	a.mu.Lock()
	defer a.mu.Unlock()

	now := a.clock.Now()
	a.updateLocked(now)
	m := &a.meter
	m.rates = next
	if m.outageTo.IsZero() {
		m.until = now
		m.outageTo = now
		m.outageRates = next
		a.chargeOutageLocked()
	}
}

// billed reports whether p currently costs its hourly price. An External proxy always does, because it
// always has an endpoint. A Managed proxy does while it has an instance: when it has an endpoint, and
// also while its instance is being created, drained or deleted, or cannot be observed.
func billed(p *fleet.Proxy) bool {
	switch p.Missing {
	case v1alpha1.ReasonProvisioning, v1alpha1.ReasonUnobserved,
		v1alpha1.ReasonDraining, v1alpha1.ReasonReplacing, v1alpha1.ReasonDeleting:
		return p.ProviderID != ""
	}
	return p.Endpoint.Host != ""
}

// updateLocked closes the hours that have ended, and charges the hourly prices up to now.
func (a *Archive) updateLocked(now time.Time) {
	a.advanceLocked(now)
	a.accrueLocked(now)
}

// accrueLocked charges the hourly prices to the current hour, up to the time until, which must lie
// within that hour.
func (a *Archive) accrueLocked(until time.Time) {
	if m := &a.meter; until.After(m.until) {
		a.chargeLocked(a.current, m.rates, until.Sub(m.until))
		m.until = until
	}
}

func (a *Archive) chargeLocked(h *hour, r rates, d time.Duration) {
	for group, perHour := range r {
		till := h.tills[group]
		h.rent[group] = h.rent[group].Plus(till.Time(d, perHour))
		h.tills[group] = till
		a.saving.counted = true
	}
}

// chargeOutageLocked charges the hourly prices for the time without a leader, during which the
// instances went on running.
func (a *Archive) chargeOutageLocked() {
	if m := &a.meter; !m.outageFrom.IsZero() && !m.outageTo.IsZero() {
		a.catchUpLocked(m.outageFrom, m.outageTo, m.outageRates)
		a.ageLocked()
	}
}

// catchUpLocked charges the hourly prices r for a past interval in which no requests were counted.
func (a *Archive) catchUpLocked(from, to time.Time, r rates) {
	for from = later(from, a.firstDayLocked()); len(r) > 0 && from.Before(to); {
		h := newHour(from)
		until := earlier(h.end(), to)
		if h.start.Equal(a.current.start) {
			a.chargeLocked(a.current, r, until.Sub(from))
		} else {
			a.chargeLocked(h, r, until.Sub(from))
			a.closeLocked(h)
		}
		from = until
	}
}

// correctChargesLocked undoes what a previous leader with a wrong clock has done to the hourly
// prices. That leader has charged them up to charged, and active has the stored hours and days with
// traffic. It returns the time from which the prices are still to be charged.
func (a *Archive) correctChargesLocked(charged time.Time, active map[int64]struct{}) time.Time {
	now, next := a.current.start.Unix(), int64(math.MaxInt64)
	for start := range active {
		if start > now {
			next = min(next, start)
		} else if !charged.IsZero() {
			charged = later(charged, time.Unix(start, 0)) // Its clock was behind if this is later.
		}
	}

	// A leader whose clock was ahead has taken the time before its start for an outage.
	for p := range a.blocks {
		if now < p.start && p.start < next {
			a.putLocked(p, nil)
		}
	}
	return charged
}
