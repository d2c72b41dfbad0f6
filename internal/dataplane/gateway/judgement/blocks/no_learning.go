package blocks

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/findings"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/logins"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/model"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/scopes"
)

// This file is about a site whose Site has turned learning off. No rejection reaches the state
// machines there, so no exit is paused or banned, and no rate is learned.

// takeAtFaceValue records r by its response alone.
func (o *observation) takeAtFaceValue(r *RejectedTry) {
	x := o.exit(r.Exit)
	if len(r.Earlier) == 0 { // The more URLs are rejected, the more tries each gets.
		o.site.history.rejections.AddRejections(1)
	}
	if r.RetryAfter > 0 {
		o.keepWait(x, r.Origin.Principal, statedWait{end: o.now.Add(min(r.RetryAfter, model.LongestEnd))})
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
			moment{s, now}.keepWait(x, x.rejectedFor, statedWait{end: x.rejectionRun.end})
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
