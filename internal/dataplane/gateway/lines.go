package gateway

import (
	"container/list"
	"maps"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/pace"
	"github.com/egress-proxies/egress-proxies-operator/internal/policy"
)

const (
	// maxPacedSites bounds the sites that are remembered without a waiting request, and maxLimits the limits of one that the operator has not taken yet.
	maxPacedSites, maxLimits = 20_000, 64
	// pacedRetention is how long such a site is remembered. Only a site with a learned rate needs more than a moment.
	pacedRetention, learningRetention = time.Minute, time.Hour
)

// pacing has the requests that wait for their turn. The gateway's mutex guards it.
type pacing struct {
	sites map[blocks.Key]*pacedSite
	// busy are the sites that have lines.
	busy    map[*pacedSite]struct{}
	waiting int
	// due tells the pacer that a line is new.
	due chan struct{}
}

type pacedSite struct {
	key   blocks.Key
	host  string
	lines map[lineKey]*line
	// askAt is when the next question is due.
	askAt time.Time
	// learning says that the site has limited a request, and that the operator has not forgotten its rate since.
	learning bool
	limits   []limitSeen
	// known and sharers are from the operator's last response, at answered.
	known    pace.Handover
	sharers  int
	answered time.Time
	used     time.Time
	// aloneShare is the part of the rates with which the gateway paces the site alone, or 0.
	aloneShare float64
	// exitBound says that more exits would shorten the wait.
	exitBound bool
}

// limitSeen is a rate limit that shows what a site accepts.
type limitSeen struct {
	gatewayapi.Limit
	site blocks.Key
	at   time.Time
}

// lineKey is equal for requests that can use the same exits.
type lineKey struct {
	login     gatewayapi.Digest
	inspected bool
	// pinned is the only outlet of the line. Otherwise it has the proxies of selector in tier, without the ones in left.
	pinned             outlet
	selector, left     string
	tier               policy.Tier
	errand, lastResort bool
	// comparing says that the user name has a pin.
	comparing bool
}

// line has tickets in the order of their arrival.
type line struct {
	key     lineKey
	site    *pacedSite
	client  *client
	tickets list.List
	// offered are the proxies of the last question.
	offered []*proxy
}

func (ln *line) first() *ticket {
	k, _ := ln.tickets.Front().Value.(*ticket)
	return k
}

// since orders the lines of a site. A control request comes first, because its exit is out of use meanwhile.
func (ln *line) since() time.Time {
	if ln.key.errand {
		return time.Time{}
	}
	return ln.first().arrived
}

func newPacing() pacing {
	return pacing{sites: map[blocks.Key]*pacedSite{}, busy: map[*pacedSite]struct{}{}, due: make(chan struct{}, 1)}
}

func (pc *pacing) learning(key blocks.Key) bool {
	s := pc.sites[key]
	return s != nil && s.learning
}

func (pc *pacing) open(key blocks.Key, now time.Time) *pacedSite {
	s := pc.sites[key]
	if s == nil {
		pc.makeRoom()
		s = &pacedSite{key: key, lines: map[lineKey]*line{}}
		pc.sites[key] = s
	}
	s.used = now
	return s
}

// makeRoom forgets a site without lines if there are too many. That costs at most another rate limit.
func (pc *pacing) makeRoom() {
	for key, s := range pc.sites {
		if len(pc.sites)-len(pc.busy) < maxPacedSites {
			return
		}
		if len(s.lines) == 0 {
			delete(pc.sites, key)
		}
	}
}

func (pc *pacing) sweep(now time.Time) {
	maps.DeleteFunc(pc.sites, func(_ blocks.Key, s *pacedSite) bool {
		unused := now.Sub(s.used)
		return len(s.lines) == 0 && (unused > learningRetention || unused > pacedRetention && !s.learning)
	})
}

// noteLimit has the site paced from now on, and keeps l for the next question.
func (pc *pacing) noteLimit(l *limitSeen, now time.Time) {
	s := pc.open(l.site, now)
	s.learning = true
	if len(s.limits) < maxLimits {
		s.limits = append(s.limits, *l)
	}
}

// enqueueLocked adds k to the line with that key, for the site and the client of t.
func (g *Gateway) enqueueLocked(t *try, k *ticket, key lineKey) {
	pc, now := &g.pacing, g.o.Clock.Now()
	s := pc.open(t.siteKey(), now)
	s.host = t.host
	key.login = t.client.digest
	key.inspected = t.inspected
	key.comparing = t.client.pin != ""
	ln := s.lines[key]
	if ln == nil {
		ln = &line{key: key, site: s, client: t.client}
		s.lines[key] = ln
		pc.busy[s] = struct{}{}
	}
	if ln.tickets.Len() == 0 || !k.deadline.After(s.askAt) {
		s.askAt = now
		signal(pc.due)
	}
	k.done = make(chan struct{})
	k.line = ln
	k.element = ln.tickets.PushBack(k)
	for e := k.element.Prev(); e != nil && e.Value.(*ticket).arrived.After(k.arrived); e = k.element.Prev() { //nolint:forcetypeassert // a line holds nothing else
		ln.tickets.MoveBefore(k.element, e)
	}
	pc.waiting++
}

// dismiss takes k out of its line and wakes its request.
func (pc *pacing) dismiss(k *ticket) {
	ln, s := k.line, k.line.site
	ln.tickets.Remove(k.element)
	k.line = nil
	close(k.done)
	pc.waiting--
	if ln.tickets.Len() == 0 {
		delete(s.lines, ln.key)
	}
	if len(s.lines) == 0 {
		delete(pc.busy, s)
	}
}

// addDemand counts the requests that more exits would serve sooner as load on their proxies, so that an autoscaling pool grows.
func (pc *pacing) addDemand(load map[string]int) {
	for s := range pc.busy {
		for _, ln := range s.lines {
			if !s.exitBound || ln.key.pinned.proxy != nil {
				continue
			}
			for i, p := range ln.offered {
				load[p.spec.ID] += (ln.tickets.Len() + i) / len(ln.offered)
			}
		}
	}
}

// signal wakes the receiver of c, which has room for one value.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
