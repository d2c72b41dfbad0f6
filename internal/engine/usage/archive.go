package usage

import (
	"sync"
	"time"
	"unicode/utf8"

	"github.com/go-logr/logr"
	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

const (
	day = 24 * time.Hour
	// maxName is the maximum length in bytes of the name of a principal, site or group.
	maxName = 512
)

// These names take the place of the principal and the site for costs that no request has caused.
const (
	// Idle is charged with a proxy group's hourly price for the hours in which the group had no
	// requests.
	Idle = "(idle)"
	// Probes is charged with the traffic of the operator's health probes.
	Probes = "(probes)"
)

// The values by which an Archive can group usage in a report, besides ByPrincipal.
const (
	BySite  By = "site"
	ByGroup By = "group"
	// ByDay groups usage by day. The keys are UTC dates such as 2030-01-31.
	ByDay By = "day"
	// ByHour groups usage by hour. The keys are times in RFC 3339. It leaves out the older days,
	// for which only daily totals are kept.
	ByHour By = "hour"
)

// byPair is the grouping of the stored series that have both a site and a group.
const byPair By = "site-group"

// Archive keeps 35 days of usage and its cost, for each principal by site, by group and by both.
// Days without traffic do not count. It is a keeper.Content, and is safe for concurrent use.
// The first call in each hour compresses the previous hour, which takes time in proportion to that
// hour's number of series.
type Archive struct {
	clock clock.PassiveClock
	log   logr.Logger

	mu      sync.Mutex
	current *hour
	// blocks holds the compressed usage of earlier hours and days, and of the part of the current
	// hour that an earlier leader has counted. The bytes of a block are never modified.
	blocks map[period][]byte
	// active has the starts of the hours and days in which the operator has counted traffic, as Unix
	// times. The others have only the hourly prices that it has charged for its downtime.
	active map[int64]struct{}
	meter  meter
	probes money.Till
	saving saving
}

// period identifies a block of usage by its grouping and by the hour or day that it covers.
type period struct {
	by By
	// start is the beginning of the period, as a Unix time.
	start int64
	// span is the length of the period: an hour or a day.
	span time.Duration
}

func (p period) end() time.Time { return time.Unix(p.start, 0).Add(p.span) }

// NewArchive returns an empty Archive. The Archive counts usage at once, but answers no query
// before Loaded has been called.
func NewArchive(c clock.PassiveClock, log logr.Logger) *Archive {
	return &Archive{
		clock: c, log: log, current: newHour(c.Now()), blocks: map[period][]byte{}, active: map[int64]struct{}{},
		saving: saving{restored: map[string][]byte{}, dirty: map[period]struct{}{}},
	}
}

// GroupOf returns the key of a proxy's group, in the form that gateways report. It returns
// gatewayapi.Other if p is nil.
func GroupOf(p *fleet.Proxy) string {
	if p == nil {
		return gatewayapi.Other
	}
	return p.Key.Namespace + "/" + p.Group().ID()
}

// Add records f at the current time. A name that is empty or malformed counts as gatewayapi.Other.
func (a *Archive) Add(principal, site, group string, f Figures) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.addLocked(nameOrOther(principal), nameOrOther(site), nameOrOther(group), &f)
}

// AddProbe records the traffic of a health probe through p.
func (a *Archive) AddProbe(p *fleet.Proxy, used money.Traffic) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.addLocked(Probes, Probes, GroupOf(p), &Figures{
		BytesDown:   used.Bytes,
		TrafficCost: a.probes.Traffic(used, p.Price),
	})
}

func nameOrOther(name string) string {
	if name == "" || len(name) > maxName || !utf8.ValidString(name) {
		return gatewayapi.Other
	}
	return name
}

func (a *Archive) addLocked(principal, site, group string, f *Figures) {
	a.advanceLocked(a.clock.Now())
	a.current.add(principal, site, group, f)
	a.saving.counted = true
}

// advanceLocked closes the hours that have ended, and starts counting the hour that contains now.
// If the clock has been set back, the current hour lasts longer.
func (a *Archive) advanceLocked(now time.Time) {
	if now.Before(a.current.end()) {
		return
	}

	a.accrueLocked(a.current.end())
	a.closeLocked(a.current)
	if len(a.current.groups.pages) > 0 {
		a.active[a.current.start.Unix()] = struct{}{}
	}
	a.current = newHour(now)
	a.catchUpLocked(a.meter.until, a.current.start, a.meter.rates)
	a.meter.until = later(a.meter.until, a.current.start)
	a.ageLocked()
}

func (a *Archive) closeLocked(h *hour) {
	for by, lines := range h.settled() {
		p := period{by, h.start.Unix(), time.Hour}
		a.putLocked(p, combine(lines, a.blocks[p]))
	}
}

// putLocked replaces the encoded usage of the hour or day p with block, or deletes it if block is nil.
func (a *Archive) putLocked(p period, block []byte) {
	if block == nil && a.blocks[p] == nil {
		return
	}
	a.saving.dirty[p] = struct{}{}
	a.blocks[p] = block
	if block == nil {
		delete(a.blocks, p)
	}
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

func earlier(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}
