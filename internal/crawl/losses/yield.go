package losses

import (
	"hash/maphash"
	"net/http"
	"slices"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

const (
	// manySources is the number of URLs that must be redirected to one page before that is taken for
	// a login or an error page. A real page has a few aliases.
	manySources = 10
	// maxPaths is more than the logins and error pages that one run meets.
	maxPaths = 16
	// maxTargets bounds the targets of redirects that are remembered.
	maxTargets = 1000
)

// Yield is what a run has got, as --min-pages counts it.
type Yield struct {
	Pages int64
	// ClientErrors and Redirects count the responses with those statuses that Pages leaves out.
	ClientErrors int64
	Redirects    int64
	// Incidental is zero unless Pages is 0 because the run has got only such pages.
	Incidental Incidental
}

// Incidental names the pages that a crawler gets even if its crawl is ruined. They count only
// beside another page.
type Incidental struct {
	Robots bool
	// Uploads is for the responses of hosts that have got only uploads, while others are crawled.
	Uploads bool
	// CommonTarget is for a page to which many URLs are redirected, such as a login.
	CommonTarget bool
}

// content finds out whether a run has got a page that is not incidental. It identifies URLs without
// their queries by hashes.
type content struct {
	seed maphash.Seed
	// isFound says that there is such a page, so that nothing more needs to be remembered.
	isFound    bool
	hasRobots  bool
	hasUploads bool
	// paths has the other pages.
	paths   map[uint64]struct{}
	targets map[uint64]target
}

// target is a path to which URLs have been redirected.
type target struct {
	// query is the hash of the first redirect's query. Another query means another page.
	query uint64
	// sources has the hashes of up to manySources URLs.
	sources []uint64
}

func (c *content) split(url string) (path, query uint64) {
	before, after, _ := strings.Cut(url, "?")
	return maphash.String(c.seed, before), maphash.String(c.seed, after)
}

// add takes an outcome with the verdict Page.
func (c *content) add(o *Outcome, hasOnlyUploads bool) {
	switch status := o.countedStatus(); {
	case c.isFound:
	case site.IsOwnRule(o.Rule):
		c.isFound = true
	case isRedirect(status):
		c.addRedirect(o)
	case isClientError(status):
	case o.isForRobotsFile():
		c.hasRobots = true
	case hasOnlyUploads && o.IsUpload():
		c.hasUploads = true
	default:
		path, _ := c.split(o.URL)
		c.paths[path] = struct{}{}
		c.isFound = len(c.paths) > maxPaths
	}
}

func (c *content) addRedirect(o *Outcome) {
	path, query := c.split(o.RedirectsTo)
	t, isKnown := c.targets[path]
	if o.Method != http.MethodGet || !isKnown && len(c.targets) == maxTargets {
		return
	}
	if !isKnown {
		t.query = query
	}

	source := maphash.String(c.seed, o.URL)
	if t.query == query && len(t.sources) < manySources && !slices.Contains(t.sources, source) {
		t.sources = append(t.sources, source)
	}
	c.targets[path] = t
}

// onlyIncidental returns zero if there is another page. Uploads are the pages of a run that has
// crawled no host.
func (c *content) onlyIncidental(hasCrawled bool) Incidental {
	if c.isFound || c.hasUploads && !hasCrawled {
		return Incidental{}
	}
	for path := range c.paths {
		if len(c.targets[path].sources) < manySources {
			return Incidental{}
		}
	}
	return Incidental{Robots: c.hasRobots, Uploads: c.hasUploads, CommonTarget: len(c.paths) > 0}
}

// Yield returns what the run has got so far.
func (l *Ledger) Yield() Yield {
	l.mu.Lock()
	defer l.mu.Unlock()

	total, doubtful := l.statuses.total, l.statuses.doubtfulPages()
	y := Yield{
		ClientErrors: max(total.rejected, 0) + doubtful,
		Redirects:    max(total.redirects-total.acceptedRedirects, 0),
		Incidental:   l.content.onlyIncidental(len(l.hosts.crawled) > 0),
	}
	if y.Incidental == (Incidental{}) {
		y.Pages = max(l.pagesLocked()-doubtful-y.Redirects, 0)
	}
	return y
}
