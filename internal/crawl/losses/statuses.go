package losses

import (
	"net/http"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

// maxHosts bounds each map of hosts. The 404s of a host beyond that bound count as pages for
// --min-pages.
const maxHosts = 100_000

// statusCounts counts the pages with a status that can keep them from counting for --min-pages.
type statusCounts struct {
	// clientErrors counts the pages with a 4xx status.
	clientErrors int64
	// missing counts the pages with the status 404 or 410, except pages that a Site's rule has
	// accepted.
	missing int64
	// rejected counts the responses with a 4xx status other than 404 and 410, except those that a
	// Site's rule has accepted. They are no pages, so clientErrors leaves them out.
	rejected int64
	// redirects counts the pages with a 3xx status other than 304.
	redirects int64
	// acceptedRedirects counts the redirects that a Site's rule has accepted.
	acceptedRedirects int64
}

// statusCountsOf returns the counts for a number of pages that have the same status and have
// matched the same rule, if any.
func statusCountsOf(status int, rule string, pages int64) statusCounts {
	switch {
	case isRedirect(status) && site.IsOwnRule(rule):
		return statusCounts{redirects: pages, acceptedRedirects: pages}
	case isRedirect(status):
		return statusCounts{redirects: pages}
	case !isClientError(status):
		return statusCounts{}
	case site.IsOwnRule(rule):
		return statusCounts{clientErrors: pages}
	case status == http.StatusNotFound, status == http.StatusGone:
		return statusCounts{clientErrors: pages, missing: pages}
	}
	return statusCounts{rejected: pages}
}

func isClientError(status int) bool { return status/100 == 4 }

func (c statusCounts) plus(other statusCounts) statusCounts {
	return statusCounts{
		clientErrors:      c.clientErrors + other.clientErrors,
		missing:           c.missing + other.missing,
		rejected:          c.rejected + other.rejected,
		redirects:         c.redirects + other.redirects,
		acceptedRedirects: c.acceptedRedirects + other.acceptedRedirects,
	}
}

func (c statusCounts) negated() statusCounts {
	return statusCounts{-c.clientErrors, -c.missing, -c.rejected, -c.redirects, -c.acceptedRedirects}
}

// statuses tracks the pages with a 3xx or 4xx status, in order to find those that do not count for
// --min-pages. It identifies each host by a hash.
type statuses struct {
	total statusCounts
	// serving has the hosts that have sent a 2xx or 304, and whose 404s are therefore believed.
	serving map[uint64]struct{}
	// doubtful counts the responses with 404 or 410 of each host that has not sent a 2xx or 304 yet.
	doubtful map[uint64]int64
}

func (s *statuses) add(host uint64, c statusCounts) {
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

// doubtfulPages counts the responses with 404 or 410 of the hosts that have served nothing.
func (s *statuses) doubtfulPages() (pages int64) {
	for _, missing := range s.doubtful {
		pages += max(missing, 0)
	}
	return pages
}

// ClientErrors returns how many of the pages that Pages counts had a 4xx status.
func (l *Ledger) ClientErrors() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return max(l.statuses.total.clientErrors, 0)
}

// Redirects returns how many responses were redirects.
func (l *Ledger) Redirects() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.redirects
}
