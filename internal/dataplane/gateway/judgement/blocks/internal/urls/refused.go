package urls

import (
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

// refusedRun has the requests that a site has refused since its last page, without stating an end.
// They may be forbidden or limited, or their exits may be banned.
type refusedRun struct {
	inARow int
	// since is when the first of them was refused.
	since time.Time
	// hasGivenUp says that a request has failed for good during the run.
	hasGivenUp bool
	// prefix is the site.PlainPrefix that the refused URLs have in common. It is kept after the
	// site has served a page again.
	prefix string
}

// Refused takes the first try of a request, if the site has refused it without stating an end.
func (m *Memory) Refused(path string, now time.Time) {
	run := &m.refused
	if run.inARow++; run.inARow == 1 {
		run.since = now
	}

	prefix := site.PlainPrefix(path)
	for run.inARow > 1 && !strings.HasPrefix(run.prefix, prefix) {
		prefix = site.PlainPrefix(strings.TrimSuffix(prefix, "/"))
	}
	run.prefix = prefix
}

// RefusedInARow counts the requests that the site has refused since its last page.
func (m *Memory) RefusedInARow() int { return m.refused.inARow }

// RefusedSince returns when the last run of refusals began.
func (m *Memory) RefusedSince() time.Time { return m.refused.since }

// RefusedPrefix returns what the paths of the last run of refusals have in common, or "".
func (m *Memory) RefusedPrefix() string { return m.refused.prefix }

// HasGivenUpInRun reports whether a request has failed for good since the site has begun to refuse all.
func (m *Memory) HasGivenUpInRun() bool { return m.refused.hasGivenUp }
