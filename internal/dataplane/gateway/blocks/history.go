package blocks

import (
	"cmp"
	"math/bits"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/site"
)

const (
	// outageTime is from how long on a time without a normal response, in which exits were paused, is taken for an outage.
	outageTime = 3 * time.Second
	// memory is how long it is remembered that a site bans, or that it has had an outage.
	memory = time.Hour
	// limitMemory is how long a sign stands for a limit after its last use, and chanceMemory how long it stands for chance.
	limitMemory, chanceMemory = 10 * time.Minute, time.Minute
	maxSigns                  = 8
)

// history is how a site has responded through all exits together.
type history struct {
	// reached is when the last request was sent that has got a normal response. It is zero if the site has never given one.
	reached time.Time
	// first is when the first such request was sent.
	first time.Time
	// cameBack is when an exit last reached the site again after several tries that could not.
	cameBack time.Time
	// steady is like reached, for an exit that had been reaching the site for lastingAfter.
	steady time.Time
	// limited is when the site was last shown to limit requests.
	limited time.Time
	// toldToWait is when a response last said that it is a rate limit.
	toldToWait time.Time
	// slowest is about the longest time that recent normal responses have taken.
	slowest  time.Duration
	accepted tally
	// rejected has a bit for each recent try that has a meaning for the rate. It is set if the site has rejected a URL that works.
	rejected uint32
	trouble  trouble
	// outage is the last one, and outages counts those that have followed each other within memory.
	outage  period
	outages int
}

// trouble is about the tries that have not been normal since the last normal one.
type trouble struct {
	// since is zero if there is none.
	since time.Time
	urls  urlSet
	// held is the sign of the last exit that was paused meanwhile, or zero.
	held site.Sign
}

type period struct{ began, ended time.Time }

func (s *Site) noteNormal(r Response, now time.Time) {
	h := &s.history
	h.first = cmp.Or(h.first, r.Sent)
	h.reached = policy.Later(h.reached, r.Sent)
	h.slowest = max(h.slowest-h.slowest/16, now.Sub(r.Sent))
	h.accepted.add(now)
	h.rejected <<= 1
	t := h.trouble
	if t.since.IsZero() || r.Sent.Before(t.since) {
		return
	}
	h.trouble = trouble{}
	if t.held == (site.Sign{}) {
		return
	}
	s.hastenTests(now)
	if now.Sub(t.since) < outageTime {
		return
	}
	if now.Sub(h.outage.ended) > memory {
		h.outages = 0
	}
	h.outages++
	h.outage = period{t.since, now}
	s.note(gatewayapi.Recovered, t.held, now)
}

func (h *history) recentlyRejected() int { return bits.OnesCount32(h.rejected & (1<<recent - 1)) }

func (h *history) comesAndGoes(now time.Time) bool { return now.Sub(h.cameBack) < limitMemory }

// reachedSince reports whether the site has been up since then, for some exit. One response does not show that if it comes and goes.
func (h *history) reachedSince(then, now time.Time) bool {
	if h.comesAndGoes(now) {
		return h.steady.After(then)
	}
	return h.reached.After(then)
}

// duringOutage reports whether something that began at that time belongs to the last outage.
func (h *history) duringOutage(at time.Time) bool {
	return h.outages > 0 && at.After(h.outage.began.Add(-time.Second)) && at.Before(h.outage.ended)
}

// teachesNothing is duringOutage for the first one. If the site stops all exits again, that is more likely a limit.
func (h *history) teachesNothing(at time.Time) bool { return h.outages == 1 && h.duringOutage(at) }

// Reached reports whether the site has ever given a normal response. s can be nil.
func (s *Site) Reached() bool { return s != nil && !s.history.reached.IsZero() }

// Slowest returns about the longest time that recent normal responses have taken. s can be nil.
func (s *Site) Slowest() time.Duration {
	if s == nil {
		return 0
	}
	return s.history.slowest
}

// DownSince returns since when every try has failed or found the site unreachable, or zero. s can be nil.
func (s *Site) DownSince() time.Time {
	if s == nil {
		return time.Time{}
	}
	if t := &s.history.trouble; t.held.Outcome == site.Failed || t.held.Outcome == site.Unreachable {
		return t.since
	}
	return time.Time{}
}

// signMemory has what the signs of a site have turned out to mean, by their names.
type signMemory map[string]*meaning

type meaning struct {
	// Each is when the sign last stood for a ban, for a limit that ends within moments, and for a rejection that a later try got past.
	ban, limit, chance time.Time
	// forbids is when a URL last got it through an exit that had been quiet.
	forbids time.Time
	// firstPause is the level of the pause that the last limit with this sign needed.
	firstPause int
}

func (m signMemory) of(sign site.Sign) meaning {
	if known := m[sign.Name]; known != nil {
		return *known
	}
	return meaning{}
}

func (m *signMemory) open(sign site.Sign) *meaning {
	if (*m)[sign.Name] == nil {
		if len(*m) == 0 || len(*m) == maxSigns {
			*m = signMemory{}
		}
		(*m)[sign.Name] = &meaning{}
	}
	return (*m)[sign.Name]
}

// LimitsWith reports whether the site is known to show a brief limit by that sign. s can be nil.
func (s *Site) LimitsWith(sign site.Sign, now time.Time) bool {
	return s != nil && now.Sub(s.signs.of(sign).limit) < limitMemory
}
