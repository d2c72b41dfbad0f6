package controls

import (
	"cmp"
	"hash/maphash"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/model"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/scopes"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

const (
	// refreshAfter is the age at which any newer URL replaces the URL that control requests fetch
	// to test an exit.
	refreshAfter = 5 * time.Minute
	// lifetime is the age at which a URL is no longer used for control requests, because signed
	// URLs expire.
	lifetime = 10 * time.Minute
	// maxBookBytes bounds the URLs for control requests of one principal for one site.
	maxBookBytes = 1 << 20
)

// Book remembers which URLs of one site can be used for control requests, which test an exit by
// fetching a page that should work.
type Book struct {
	// byAudience estimates the bytes of each entry as its size.
	byAudience fair.LRU[Audience, *entry]
	// mayRefetch reports whether a page that has worked is still fit to be fetched again to test an
	// exit. It must not block.
	mayRefetch func(principal, address, path string) bool
	// classDebt is how many pages must still be served to make up for the requests that were sent
	// to find a control URL for a class of URLs (see pagesPerClassCheck).
	classDebt int
	// offered counts the pages that were served since a page last became the URL for control requests.
	offered int
	// firstPath is the hash of the first URL that the site has served.
	firstPath uint64
	// varied says that the site has served a second URL.
	varied bool
}

// entry holds the control URL of one Audience, and when it last worked.
type entry struct {
	Control
	// learned is when the URL for control requests last worked. It is zero while there is none.
	learned time.Time
	// seen is when a URL was last offered.
	seen time.Time
	// offers counts the private URLs that were offered since the URL for control requests was last
	// improved.
	offers uint
	// verified says that a control request has worked with a random parameter.
	verified bool
	// repeatsLinks says that a control request for a link that might have worked only once has
	// succeeded, so that the site's links work more than once.
	repeatsLinks bool
	// frontPage is when the front page last worked.
	frontPage time.Time
	// usualRefusal is as in Control. Like lastRefusal, it is kept for all groups together.
	usualRefusal site.Outline
	// lastRefusal is how the front page was last refused to an exit that had just been served.
	lastRefusal site.Outline
	// unfit counts the pages that cannot be fetched again to test every exit, since the front page
	// last worked.
	unfit uint
	// frontPageIsDue says that the last request to see whether the front page works was not sent.
	frontPageIsDue bool
}

// NewBook returns an empty book. mayRefetch reports whether a page that has worked is still fit to
// be fetched again to test an exit. It must not block.
func NewBook(mayRefetch func(principal, address, path string) bool) *Book {
	return &Book{mayRefetch: mayRefetch}
}

// Bytes estimates the memory that b takes.
func (b *Book) Bytes() int { return b.byAudience.Size() }

// Sweep forgets the audiences that have had no page for long.
func (b *Book) Sweep(now time.Time) {
	for a, c := range b.byAudience.All() {
		if now.Sub(c.seen) > lifetime {
			b.byAudience.Delete(a)
		}
	}
}

// Worked notes that a control request has got a normal response. withParameter says that the request
// had a random parameter.
func (b *Book) Worked(a Audience, control Control, withParameter bool, now time.Time) {
	switch {
	case control.Source == model.Fetched && withParameter:
		b.open(a, now).verified = true
	case control.Source == model.LastChoice:
		b.open(a, now).repeatsLinks = true
	case control.Source == model.FrontPage:
		c := b.open(a, now)
		c.frontPage = now
		c.unfit = 0
	}
}

// RefusedFrontPage notes how the site has refused its front page to an exit that it had just served. It
// takes two such refusals in a row to show what is usual, because one may have met the start of a block.
func (b *Book) RefusedFrontPage(a Audience, refusal site.Outline, now time.Time) {
	c := b.open(a.ofAllGroups(), now)
	if c.lastRefusal.Matches(refusal) {
		c.usualRefusal = refusal
	}
	c.lastRefusal = refusal
}

// Learn takes a page that has got a normal 2xx response through e, without cookies and credentials.
// The page can become the URL that control requests fetch for its host, for its expected texts and
// for its class.
func (b *Book) Learn(origin Origin, e model.Exit, page Control, now time.Time) {
	b.learnFor(origin.Audience, e, page, now)

	// A Site with a controlPath allows control requests for no other path.
	isAllowed := origin.ControlPath == "" || origin.ControlPath == page.Path
	if page.Had != 0 && isAllowed {
		b.learnFor(origin.withTexts(page.Had), e, page, now)
	}

	if origin.Class != (scopes.Class{}) {
		b.learnFor(origin.inClass(), e, page, now)
	}
}

func (b *Book) learnFor(a Audience, e model.Exit, page Control, now time.Time) {
	if !a.allows(page.Path) {
		return
	}

	b.offered = 0
	if best := b.keepBest(a, page, now); best.HasQuery() && !e.Rotating {
		a.exit = e.ID
		b.keepBest(a, page, now)
	}
}

// keepBest makes page the URL for the control requests of a, unless the present URL is better. It
// returns the entry.
func (b *Book) keepBest(a Audience, page Control, now time.Time) *entry {
	c := b.open(a, now)
	if b.needs(a, c, page, now) {
		c.offers = 0
	} else if page.flaws() > c.flaws() {
		return c
	}

	if page.Path != c.Path {
		c.Path = strings.Clone(page.Path)
	}
	c.Static = page.Static
	c.Large = page.Large
	c.learned = now
	return b.open(a, now) // The entry's size has changed.
}

// needs reports whether page should replace c, which is the URL for the control requests of a.
func (b *Book) needs(a Audience, c *entry, page Control, now time.Time) bool {
	isOld := now.Sub(c.learned) > refreshAfter
	return isOld || page.flaws() < c.flaws() || !b.mayRefetch(a.Principal, a.Address, c.Path)
}

// usable returns the URL for the control requests of a, or nil if a has none that may be sent now.
func (b *Book) usable(a Audience, now time.Time) *entry {
	c := b.byAudience.Get(a)
	if c == nil || now.Sub(c.learned) > lifetime || !b.mayRefetch(a.Principal, a.Address, c.Path) {
		return nil
	}
	return c
}

// open returns the entry of a, and adds it if it is new.
func (b *Book) open(a Audience, now time.Time) *entry {
	c := b.byAudience.Get(a)
	if c == nil {
		c = &entry{}
		a.Host = strings.Clone(a.Host) // The original would keep the request's whole head in memory.
	}
	c.seen = now

	size := 2*model.EntryBytes + len(a.Address) + len(a.ServerName) + len(a.Host) + len(c.Path)
	b.byAudience.Put(a.Principal, a, c, size)
	b.byAudience.Trim(a.Principal, maxBookBytes)
	return c
}

var pathSeed = maphash.MakeSeed()

// noteServed keeps track of whether the crawl has more than one URL.
func (b *Book) noteServed(path string) {
	if b.varied || IsRobots(path) {
		return
	}

	hash := maphash.String(pathSeed, path)
	b.firstPath = cmp.Or(b.firstPath, hash)
	b.varied = hash != b.firstPath
}
