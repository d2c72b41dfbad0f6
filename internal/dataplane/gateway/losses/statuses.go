package losses

import (
	"net/http"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

// maxHosts bounds each of the two maps of hosts in the type statuses. The 404s of a host beyond
// that bound count as pages for --min-pages.
const maxHosts = 100_000

// clientErrors counts pages with a 4xx status.
type clientErrors struct {
	all int64
	// missing counts the pages with the status 404 or 410, except pages that a Site's rule has
	// accepted.
	missing int64
	// rejected counts the pages with a 4xx status other than 404 and 410, except pages that a
	// Site's rule has accepted.
	rejected int64
}

// clientErrorsOf returns the counts of 4xx pages for a number of pages that have the same status
// and have matched the same rule, if any.
func clientErrorsOf(status int, rule string, pages int64) clientErrors {
	switch {
	case !isClientError(status):
		return clientErrors{}
	case site.IsOwnRule(rule):
		return clientErrors{all: pages}
	case status == http.StatusNotFound, status == http.StatusGone:
		return clientErrors{all: pages, missing: pages}
	}
	return clientErrors{all: pages, rejected: pages}
}

func isClientError(status int) bool { return status/100 == 4 }

func (c clientErrors) plus(other clientErrors) clientErrors {
	return clientErrors{c.all + other.all, c.missing + other.missing, c.rejected + other.rejected}
}

func (c clientErrors) negated() clientErrors { return clientErrors{-c.all, -c.missing, -c.rejected} }

// statuses tracks the pages with a 4xx status, in order to find those that do not count for
// --min-pages. It identifies each host by a hash.
type statuses struct {
	total clientErrors
	// serving has the hosts that have sent a 2xx or 304, and whose 404s are therefore believed.
	serving map[uint64]struct{}
	// doubtful counts the responses with 404 or 410 of each host that has not sent a 2xx or 304 yet.
	doubtful map[uint64]int64
}

func (s *statuses) add(host uint64, c clientErrors) {
	s.total = s.total.plus(c)
	if _, isServing := s.serving[host]; isServing || c.missing == 0 {
		return
	}

	_, isKnown := s.doubtful[host]
	if hasRoom := max(len(s.serving), len(s.doubtful)) < maxHosts; isKnown || hasRoom {
		s.doubtful[host] += c.missing
	}
}

func (s *statuses) markServing(host uint64) {
	delete(s.doubtful, host)
	if len(s.serving) < maxHosts {
		s.serving[host] = struct{}{}
	}
}

func (s *statuses) uncounted() int64 {
	pages := s.total.rejected
	for _, missing := range s.doubtful {
		pages += max(missing, 0)
	}
	return pages
}

// ClientErrors returns how many of the pages that Pages counts had a 4xx status, and how many of
// those 4xx pages do not count for --min-pages.
func (l *Ledger) ClientErrors() (all, uncounted int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return max(l.statuses.total.all, 0), min(max(l.statuses.uncounted(), 0), l.pagesLocked())
}
