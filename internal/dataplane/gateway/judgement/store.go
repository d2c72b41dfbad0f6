// Package judgement keeps what requests have shown about exits and sites. It takes no lock, does no
// I/O and is given the time. Its caller must serialize all calls, and must carry out the Effects
// that they return.
//
// A Store has one part for each kind of knowledge:
//
//   - Sites (sites.go) has the table of package blocks, and says which scope of a site a request
//     belongs to (scopes.go).
//   - Bans (bans.go) exchanges bans and pauses with the operator.
//   - Performance (performance.go) has the table of package quality. It also says when an ID of a
//     vendor should be renewed (vendor_ids.go).
//   - Health (reputation.go) has the proxies to avoid and to probe.
//   - Destinations (destinations.go) has the hosts and ports that each group of proxies has just
//     reached, and Refusals (refusals.go) those of them that it has begun to forbid.
//   - Breadth is the table of package breadth, and Platforms that of package platforms (platforms.go).
//
// What is known about one proxy is in a Proxy (proxy.go), which its caller keeps beside the proxy
// so that a pick needs no lookup. A RotationCheck (rotation.go) finds out whether an entry of a
// list rotates.
//
// Events come in through the methods of Store, but some answers go out in the types of its parts:
// blocks has the verdicts and what a site does with an exit, breadth the effort that a host is worth,
// scopes the classes of requests, and quality the steps and the expected times of a try. A request
// keeps those values between its tries, and reads them without the lock that guards the Store.
package judgement

import (
	"cmp"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/breadth"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/internal/platforms"
)

// Options configure a Store. All are required, except IgnoreSpeed and Trace.
type Options struct {
	// MayRefetch reports whether a page may be fetched again as a control request. See blocks.NewTable.
	MayRefetch func(principal, address, path string) bool
	// Waiting counts the requests that wait for an exit to a host.
	Waiting func(host string) int
	// IsGone reports whether the proxy with that name and ID has been removed or replaced.
	IsGone func(name, id string) bool
	// IgnoreSpeed lets no exit count as slow.
	IgnoreSpeed bool
	// Trace receives the decisions about rejections in a simulation. Otherwise it is nil.
	Trace blocks.Tracer
}

// Store is all evidence of one gateway.
type Store struct {
	Sites        Sites
	Bans         Bans
	Performance  Performance
	Health       Health
	Destinations Destinations
	Refusals     Refusals
	Breadth      breadth.Table
	Platforms    platforms.Table

	o Options
}

// New returns a Store that knows nothing.
func New(o Options) *Store {
	known := blocks.NewTable(o.MayRefetch)
	known.Trace = o.Trace
	return &Store{
		o: o, Sites: Sites{known: known}, Bans: Bans{known: known},
		Performance: Performance{ignoresSpeed: o.IgnoreSpeed, noticed: map[*Proxy]*gatewayapi.Proxy{}},
		Refusals:    Refusals{awaitingProbe: map[string]*refusal{}},
		Health: Health{
			failing: map[string]struct{}{},
			working: map[string]struct{}{},
			doubted: map[string]struct{}{},
			byGroup: map[string]*groupReach{},
		},
	}
}

// Effects is what the caller must do because of something that it has recorded.
type Effects struct {
	// Checks has the checks that have begun. The caller must send their control requests, which
	// test an exit.
	Checks []*blocks.Check
	// Rates has the learned limits, which the caller must pass to package pacing.
	Rates []Rate
	// RefusedIDs names the exit IDs of rotating proxies that the caller must take out of use.
	RefusedIDs []string
	// RenewID says that the try's exit ID of a rotating proxy should be replaced with a new one,
	// unless a redirect or a login may need the same exit again.
	RenewID bool
	// MayBeFixed says that the proxy of the try, which was assumed to rotate its address, may now
	// count as having a fixed address again.
	MayBeFixed bool
	// Wake says that waiting requests should choose an exit again.
	Wake bool
	// ReportDue says that the operator should get a report at once.
	ReportDue bool
}

// Rate is a rate limit that the gateway has learned from the responses of a site, or of one of its
// sections.
type Rate struct {
	Key   blocks.Key
	Limit blocks.Limit
}

// Record passes an event of a try to package blocks, and keeps the bans and probes that follow from
// it for the next report.
func (s *Store) Record(sub *Subject, event blocks.Event, now time.Time) Effects {
	known := s.open(sub, now)
	return s.applyEffects(sub, known, known.Observe(event, now), now)
}

// RecordServed records a normal response, as Record does for other events. It also sets served.Slowest.
func (s *Store) RecordServed(sub *Subject, served *blocks.Served, now time.Time) Effects {
	served.Slowest = s.Performance.Slowest(sub)
	known := s.open(sub, now)
	known.ForgetEditedTexts(sub.ExitID, sub.Site)
	return s.applyEffects(sub, known, known.ObserveServed(served, now), now)
}

// RecordRejection records a rejection, as Record does for other events. It also returns the
// RejectedTry, which holds the verdict.
func (s *Store) RecordRejection(sub *Subject, r blocks.Rejection, now time.Time) (*blocks.RejectedTry, Effects) {
	known := s.open(sub, now)
	judged, effects := known.Judge(r, now)
	return judged, s.applyEffects(sub, known, effects, now)
}

func (s *Store) open(sub *Subject, now time.Time) *blocks.Site {
	known := s.Sites.Open(sub, now)
	known.NeedsNoExit = sub.Scope.mayBeForbidden() || sub.isLimitedWithPlatform(now) ||
		!sub.Crawled.IsStillCrawled(s.o.Waiting(sub.Host), now)
	return known
}

// applyEffects carries out the effects of package blocks that only change the Store, and returns
// the others.
func (s *Store) applyEffects(
	sub *Subject, known *blocks.Site, observed []blocks.Effect, now time.Time,
) (effects Effects) {
	for _, effect := range observed {
		switch e := effect.(type) {
		case blocks.SendControls:
			effects.Checks = append(effects.Checks, e.Check)
		case blocks.Ban:
			s.Bans.add(sub, known, e, now)
			effects.Wake = true
			effects.ReportDue = true
		case blocks.Lift:
			s.Bans.lift(sub)
			effects.ReportDue = true
		case blocks.Drop:
			effects.RefusedIDs = append(effects.RefusedIDs, e.Exit.ID)
		case blocks.LearnRate:
			s.learnRate(sub, &e, &effects, now)
		case blocks.Probe:
			s.Health.failing[e.Exit.Name] = struct{}{}
		case blocks.Wake:
			effects.Wake = true
		}
	}
	return effects
}

// Assessment is what is known about the site of a try, and about its exit there.
type Assessment struct {
	// Reached says that the site has given a normal response.
	Reached bool
	// HasServed says that the exit has got a normal response since its last ban.
	HasServed bool
	Group     blocks.GroupAvailability
}

// Assess returns what is known about the site and the exit of sub. It changes nothing.
func (s *Store) Assess(sub *Subject) Assessment {
	known := s.Sites.Of(sub)
	return Assessment{
		Reached:   known.Overview().Reached,
		HasServed: known.HasServed(sub.ExitID),
		Group:     known.Group(sub.Spec.Group),
	}
}

// Report adds the findings, the learned limits and the pauses to r. shared says that several
// principals share the limited space in the report.
func (s *Store) Report(r *gatewayapi.Report, shared bool, now time.Time) {
	r.Findings = append(r.Findings, s.Breadth.Findings(now)...)
	s.Sites.known.Report(r, shared, now)
	s.Sites.known.ReportToPeers(r, shared, now)
	r.Findings = s.Platforms.Complete(r.Findings, s.platformHost, now)
	r.Findings = r.Findings[:min(len(r.Findings), gatewayapi.MaxFindings)]
	r.ProxyFindings = s.Performance.findings(s.o.IsGone, now)
}

// Sweep forgets what has not been used for a long time. It takes time in proportion to the whole Store.
func (s *Store) Sweep(now time.Time) {
	s.Health.sweep(now)
	s.Sites.known.Sweep(now, func(e blocks.Exit) bool { return s.o.IsGone(e.Name, cmp.Or(e.Vendor, e.ID)) })
	s.Performance.table.Sweep(now)
	s.Breadth.Sweep(now)
	s.Platforms.Sweep(now)
}
