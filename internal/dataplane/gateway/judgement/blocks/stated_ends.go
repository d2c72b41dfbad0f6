package blocks

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/model"
)

// This file is about a Retry-After that no state machine sees: at a site whose Site has turned learning
// off, and at a small host of a broad crawl. No control request shows there whether a limit is on the
// address or on credentials, so a wait binds only the principal that was told to wait.

// provisionalLifetime is for how long a provisional end is believed without a test. It may be false, or
// may have been meant for only one URL.
const provisionalLifetime = 5 * time.Minute

// statedEnds has the waits of one exit, by principal.
type statedEnds map[string]statedWait

type statedWait struct {
	end time.Time
	// believedUntil is zero unless the wait is provisional. pages is then the site's history.pages at its start.
	believedUntil time.Time
	pages         int
}

func (w statedWait) holds(m moment) bool {
	isBelieved := w.believedUntil.IsZero() || w.believedUntil.After(m.now) && w.pages == m.site.history.pages
	return isBelieved && w.end.After(m.now)
}

func (m moment) keepWait(x *exit, principal string, w statedWait) {
	if x.ends == nil {
		x.ends = statedEnds{}
	}
	if old := x.ends[principal]; !old.holds(m) || w.end.After(old.end) {
		x.ends[principal] = w
	}
}

func (o *observation) toldToWait(e ToldToWait) {
	o.keepWait(o.exit(e.Exit), e.Principal, statedWait{
		end:           o.now.Add(min(e.RetryAfter, model.LongestEnd)),
		believedUntil: o.now.Add(provisionalLifetime), pages: o.site.history.pages,
	})
}

// StatedEnd returns until when the site has told the principal not to use the exit with that ID, or zero.
func (s *Site) StatedEnd(principal, id string, now time.Time) time.Time {
	if s == nil || s.exits[id] == nil || !s.exits[id].ends[principal].holds(moment{s, now}) {
		return time.Time{}
	}
	return s.exits[id].ends[principal].end
}

// hasStatedEnd reports whether the site has told x to wait, with or without a pause.
func (m moment) hasStatedEnd(x *exit) bool {
	for _, w := range x.ends {
		if w.holds(m) {
			return true
		}
	}
	return x.rejectionRun.end.After(m.now)
}
