package blocks

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/findings"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/logins"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/model"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/scopes"
)

// This file is about a site whose Site has turned learning off. No rejection reaches the state
// machines there, so no exit is paused or banned, and no rate is learned.

// statedEnds has, by principal, until when a site with learning turned off has told one exit to
// wait. No control request shows whether a limit is on the address or on credentials, so a wait
// binds only the principal that was told to wait.
type statedEnds map[string]time.Time

// StatedEnd returns until when a site without learning has told the principal not to use the exit
// with that ID. The time can be zero, or past.
func (s *Site) StatedEnd(principal, id string) time.Time {
	if s == nil || s.exits[id] == nil {
		return time.Time{}
	}
	return s.exits[id].ends[principal]
}

func (x *exit) keepEnd(principal string, end time.Time) {
	if x.ends == nil {
		x.ends = statedEnds{}
	}
	x.ends[principal] = policy.Later(x.ends[principal], end)
}

// takeAtFaceValue records r by its response alone.
func (o *observation) takeAtFaceValue(r *RejectedTry) {
	x := o.exit(r.Exit)
	if len(r.Earlier) == 0 { // The more URLs are rejected, the more tries each gets.
		o.site.history.rejections.AddRejections(1)
	}
	if r.RetryAfter > 0 {
		x.keepEnd(r.Origin.Principal, o.now.Add(min(r.RetryAfter, model.LongestEnd)))
	}
}

// Principal returns the principal of the last request.
func (s *Site) Principal() string { return s.principal }

// Unlearn drops what s holds against its exits, groups, logins and scopes, except for stated ends. It
// returns the bans that this lifts. Each check that is under way ends with its next control request.
func (s *Site) Unlearn(now time.Time) (lifted []Exit) {
	for _, x := range s.exits {
		if x.phase == banned && !x.Rotating {
			lifted = append(lifted, x.Exit)
		}
		if x.rejectionRun.end.After(now) {
			x.keepEnd(x.rejectedFor, x.rejectionRun.end)
		}

		ends := x.ends
		x.forget()
		x.meter = exitMeter{}
		x.ends = ends
	}
	for _, g := range s.groups {
		delete(s.table.blocked, g)
		g.forget()
	}

	clear(s.paused)
	clear(s.facts)
	s.history.suspectedOutage = suspectedOutage{}
	s.findings = findings.Log{}
	s.urls.Unlearn()
	s.logins = logins.Table{}
	s.Scopes = scopes.Tracker{}
	return lifted
}
