package judgement

import (
	"slices"
	"time"
)

// maxBacklog bounds the tries that the backlog of one proxy remembers.
const maxBacklog = 64

// Backlog has the open tries that the pacing queue of a rate-limited site has given to one proxy,
// the oldest first. The queue chooses proxies by their rate and not by their load, so without a
// backlog a frozen proxy would get one request after another until it holds every connection of the
// client. Second tries in parallel hide that problem. But a crawl with credentials gets no second
// tries, and would stand still until the control request for an unanswered try has ended.
type Backlog []pacedTry

// Progress shows whether an open try has got data. Any goroutine can change the result at any time.
type Progress interface{ Responded() bool }

type pacedTry struct {
	progress Progress
	host     string
	// due is when the response is overdue.
	due time.Time
}

// Add remembers a try for host whose response is overdue after due.
func (b *Backlog) Add(try Progress, host string, due time.Time) {
	if len(*b) < maxBacklog {
		*b = append(*b, pacedTry{progress: try, host: host, due: due})
	}
}

// Remove forgets a try that has ended. If that try has got a response, Remove also forgets the
// other tries for its host, because they are only waiting for slow pages.
func (b *Backlog) Remove(try Progress, host string) {
	*b = slices.DeleteFunc(*b, func(p pacedTry) bool { return p.progress == try || p.host == host && try.Responded() })
}

// IsStalled reports whether a response from host is overdue, and a later try has got no response either.
func (b *Backlog) IsStalled(host string, now time.Time) bool {
	overdue := false
	for _, p := range *b {
		if p.host != host || p.progress.Responded() {
			continue
		}
		if overdue {
			return true
		}
		overdue = now.After(p.due)
	}
	return false
}
