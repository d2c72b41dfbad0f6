package exits

import (
	"slices"
	"time"
)

// maxBacklog bounds the tries that the backlog of one proxy remembers.
const maxBacklog = 64

// backlog has the open tries that pacing has given to one proxy, oldest first. Turns go by the rate and not by the load, so a frozen proxy
// would get one request after another until it holds every connection of the client.
type backlog []pacedTry

type pacedTry struct {
	try *Try
	// due is when its response is overdue.
	due time.Time
}

// add ignores t if the usual delay of its site is unknown, as it is without inspection.
func (b *backlog) add(t *Try, now time.Time) {
	if t.slowest > 0 && len(*b) < maxBacklog {
		*b = append(*b, pacedTry{try: t, due: now.Add(2 * t.slowest)})
	}
}

// remove takes a try that has ended. If that has got a response, the other tries for its host are only slow pages.
func (b *backlog) remove(t *Try) {
	*b = slices.DeleteFunc(*b, func(p pacedTry) bool { return p.try == t || p.try.host == t.host && t.activity.responded() })
}

// stalled reports whether a response from host is overdue, and a later try has got no response either.
func (b *backlog) stalled(host string, now time.Time) bool {
	overdue := false
	for _, p := range *b {
		if p.try.host != host || p.try.activity.responded() {
			continue
		}
		if overdue {
			return true
		}
		overdue = now.After(p.due)
	}
	return false
}
