package audit

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"
)

// Breach is a promise that was not kept.
type Breach struct { //nolint:errname // the docs and the benchmarks use this word
	// Rule is the number of the promise in docs/reference/guarantees.md, such as R55.
	Rule string
	// Times counts the cases, and Example describes the first.
	Times   int
	Example string
}

// Error implements error.
func (b *Breach) Error() string {
	return fmt.Sprintf("%s is broken (cases: %d): %s", b.Rule, b.Times, b.Example)
}

// report notes one case of a breach.
type report func(format string, values ...any)

// Check returns a Breach for each promise that the crawl has broken, or nil. counts must have been
// read after the last visit.
func (l *Log) Check(terms Terms, counts Counts) error {
	return errors.Join(l.CheckVisits(terms), CheckCounts(terms, counts, l))
}

// CheckVisits is the part of Check that needs no counts, which is every promise but R59.
func (l *Log) CheckVisits(terms Terms) error {
	l.mu.Lock()
	defer l.mu.Unlock()

	c := newCrawl(l, terms)
	return errors.Join(
		check("R55", c.healthySitesGetLittleElse, c.fewConnectionsAreUnused),
		check("R56", c.ownRequestsAreAnonymous),
		check("R57", c.triesOverlapOnlyIfHarmless, c.errorsBeatNoRunningTry),
		check("R58", c.ratesBind, c.maxTriesBinds),
		check("R60", c.sessionsKeepTheirExits, c.movesAreTold),
		check("R61", c.limitsStayWithTheirPrincipals, c.failingURLsStayWithTheirPrincipals),
		check("R68", c.delaysEnd),
	)
}

// check returns a Breach of the rule if one of its parts reports a case.
func check(rule string, parts ...func(report)) error {
	b := &Breach{Rule: rule}
	for _, part := range parts {
		part(b.add)
	}

	if b.Times == 0 {
		return nil
	}
	return b
}

// Breaches returns the breaches in the result of a check, or in several joined results.
func Breaches(err error) (all []*Breach) {
	switch e := err.(type) { //nolint:errorlint // errors.As would find only the first
	case *Breach:
		all = append(all, e)
	case interface{ Unwrap() []error }:
		for _, part := range e.Unwrap() {
			all = append(all, Breaches(part)...)
		}
	}
	return all
}

func (b *Breach) add(format string, values ...any) {
	if b.Times == 0 {
		b.Example = fmt.Sprintf(format, values...)
	}
	b.Times++
}

// prompt is the time within which a site must respond to count as healthy.
const prompt = 1500 * time.Millisecond

func (c *crawl) healthySitesGetLittleElse(breach report) {
	if !c.FlawlessProxies {
		return
	}

	troubled := c.troubledHosts()
	asked, own := map[account]int{}, map[account]int{}
	for _, r := range c.requests {
		asked[account{r.Host, r.Principal}]++
		if !troubled[r.Host] && len(r.tries) > 1 {
			breach("%s%s has reached a healthy site %d times", r.Host, r.URL, len(r.tries))
		}
	}

	for _, v := range slices.Concat(c.own, c.unclear) {
		if !troubled[v.Host] && v.URL != robotsPath {
			own[account{v.Host, c.principalOf(v)}]++
		}
	}

	for a, n := range own {
		if n > 10+asked[a]/20 {
			breach("%s is healthy, and has got %d requests of the gateway's own beside %d of the clients", a.host, n, asked[a])
		}
	}
}

// principalOf returns the principal whose fields the gateway has copied into v.
func (c *crawl) principalOf(v *Visit) string {
	if cause := numbered(c.requests, v.Header.Get(RequestField)); cause != nil {
		return cause.Principal
	}
	return ""
}

// troubledHosts returns the hosts that have rejected a request or have been slow. On a busy
// machine, the delay may be visible only to the client.
func (c *crawl) troubledHosts() map[string]bool {
	troubled := map[string]bool{}
	for _, v := range c.visits {
		troubled[v.Host] = troubled[v.Host] || v.rejected || v.left.Sub(v.Sent) > prompt
	}

	for _, r := range c.requests {
		if len(r.tries) > 0 && r.answered.Sub(r.tries[0].Sent) > prompt {
			troubled[r.Host] = true
		}
	}
	return troubled
}

func (c *crawl) ownRequestsAreAnonymous(breach report) {
	for _, v := range c.own {
		if problem := c.problemOfOwn(v); problem != "" {
			breach("the gateway's own request for %s%s through %s %s", v.Host, v.URL, v.Exit, problem)
		}
	}
}

// problemOfOwn says why the gateway was not allowed to send v on its own. It returns "" if v was
// allowed.
func (c *crawl) problemOfOwn(v *Visit) string {
	url, hasControlPath := withoutCacheBuster(v.URL), c.ControlPath != "" && v.Host == c.Host
	switch {
	case c.isPersonal(&v.Message):
		return "has a cookie or credentials"
	case v.Method != http.MethodGet && v.Method != http.MethodHead:
		return "has the method " + v.Method
	case url == robotsPath, hasControlPath && v.URL == c.ControlPath:
		return ""
	case hasControlPath:
		return "ignores the controlPath"
	case url == "/":
		return ""
	}

	use := c.useOf(v, url)
	switch {
	case !use.fetched:
		return "is for a page that no client has got"
	case strings.Contains(url, "?") && (use.repeated || isRandom(url) || !use.anonymous):
		return "may use up a query"
	case (use.repeated || isRandom(url) || !use.withoutSession) && !use.throughSameExit:
		return "is for a page that belongs to another exit"
	}
	return ""
}

// use says how the clients had used a URL by the time of a visit.
type use struct {
	fetched, repeated bool
	// Each of these is true if it is true for at least one request that has fetched the URL.
	anonymous, withoutSession, throughSameExit bool
}

func (c *crawl) useOf(v *Visit, url string) (u use) {
	for _, r := range c.byURL[location{v.Host, url}] {
		age := v.Sent.Sub(r.asked)
		if age > c.Slack && age < time.Minute && c.repeats(r) {
			u.repeated = true
		}

		for _, try := range r.tries {
			if try.rejected || try.Sent.After(v.Sent) || r.Method != http.MethodGet {
				continue
			}
			u.fetched = true
			u.anonymous = u.anonymous || !c.isPersonal(&r.Message)
			u.withoutSession = u.withoutSession || r.Session == ""
			u.throughSameExit = u.throughSameExit || try.Exit == v.Exit
		}
	}
	return u
}

// minWaitBeforeOverlap is how long a request with cookies or a random URL must have waited before a
// second try may run at the same time as the first.
const minWaitBeforeOverlap = 10 * time.Second

func (c *crawl) triesOverlapOnlyIfHarmless(breach report) {
	for _, r := range c.requests {
		if isStaticFile(r.Header) {
			continue
		}
		for i, later := range r.tries {
			for _, earlier := range r.tries[:i] {
				if problem := c.problemOfOverlap(r, earlier, later); problem != "" {
					breach("%s%s was at the site twice at once, although it %s", r.Host, r.URL, problem)
				}
			}
		}
	}
}

// problemOfOverlap says why two tries of r were not allowed to be at the site at the same time. It
// returns "" if they did not overlap, or were allowed to.
func (c *crawl) problemOfOverlap(r *Request, earlier, later *Visit) string {
	switch {
	case !c.overlaps(earlier, later) && !c.overlaps(later, earlier):
		return ""
	case c.hasCredentials(&r.Message):
		return "has credentials"
	case c.repeats(r):
		return "repeats a URL"
	case r.Session != "":
		return "keeps its exit"
	case (c.isPersonal(&r.Message) || isRandom(r.URL)) && later.Sent.Sub(r.asked) < minWaitBeforeOverlap:
		return fmt.Sprintf("has cookies or a random URL, and had waited only %v", later.Sent.Sub(r.asked))
	}
	return ""
}

func (c *crawl) errorsBeatNoRunningTry(breach report) {
	for _, r := range c.requests {
		if r.status < http.StatusBadRequest || r.answer == nil {
			continue
		}
		for _, first := range r.tries {
			wasRunning := c.overlaps(first, r.answer) && !first.left.Before(r.answer.left)
			// A first try that the second has overtaken is cancelled when the client gets its
			// response, and no sooner.
			if r.answer.Sent.Sub(first.Sent) > c.Slack && wasRunning && r.answered.Sub(r.answer.left) < prompt {
				breach("the client of %s%s got the %d of a second try while the first was running", r.Host, r.URL, r.status)
			}
		}
	}
}

func (c *crawl) ratesBind(breach report) {
	var all []*Visit
	byExit := map[string][]*Visit{}
	for _, v := range c.visits {
		// A page waits for the Crawl-delay after a rate limit has released it, so it can arrive
		// together with a robots.txt, which is exempt from the delay.
		if v.Host != c.Host || c.CrawlDelay > 0 && v.URL == robotsPath {
			continue
		}
		all = append(all, v)
		byExit[v.Exit] = append(byExit[v.Exit], v)
	}

	c.checkRate("the total rate", all, c.Total, breach)
	c.checkRate("the Crawl-delay", all, c.CrawlDelay, breach)
	for exit, visits := range byExit {
		c.checkRate("the rate of "+exit, visits, c.PerExit, breach)
	}
}

// turnRounding is how early a paced request can be sent, because the operator schedules requests in
// whole milliseconds.
const turnRounding = 2 * time.Millisecond

// checkRate finds the visits that have come too soon after the earlier ones. A visit that was
// delayed on its way does not count against the next.
func (c *crawl) checkRate(name string, visits []*Visit, interval time.Duration, breach report) {
	var due time.Time
	for _, v := range visits {
		if early := due.Sub(v.Sent); early > c.Slack+turnRounding {
			breach("%s %s was %v too early for %s of one request in %v", v.Method, v.URL, early, name, interval)
		} else if early > 0 {
			due = due.Add(interval)
			continue
		}
		due = v.Sent.Add(interval)
	}
}

// maxTriesBinds checks that no request for a URL that always fails got more than maxTries tries
// through exits that work. It needs flawless proxies, because a site cannot see that its response
// was lost.
func (c *crawl) maxTriesBinds(breach report) {
	if c.MaxTries == 0 || !c.FlawlessProxies {
		return
	}

	doubtful := c.doubtfulExits()
	for _, r := range c.requests {
		if r.Host != c.Host || !c.alwaysFails(r.Host, r.URL) {
			continue
		}
		counted := slices.DeleteFunc(slices.Clone(r.tries), func(v *Visit) bool { return doubtful[v.Exit] })
		if len(counted) > c.MaxTries {
			breach("%s%s has failed %d times through exits that work, although maxTries is %d", r.Host, r.URL, len(counted), c.MaxTries)
		}
	}
}

// doubtfulExits returns the exits that were never served, or were rejected for anything other than
// a client's URL that always fails.
func (c *crawl) doubtfulExits() map[string]bool {
	served, doubtful := map[string]bool{}, map[string]bool{}
	for _, v := range c.visits {
		served[v.Exit] = served[v.Exit] || !v.rejected
	}

	for _, v := range c.visits {
		if !served[v.Exit] || v.rejected && !c.alwaysFails(v.Host, v.URL) {
			doubtful[v.Exit] = true
		}
	}
	return doubtful
}

// alwaysFails reports whether a client has asked for the URL, and every try was rejected.
func (c *crawl) alwaysFails(host, url string) bool {
	requests := c.byURL[location{host, url}]
	return len(requests) > 0 && !slices.ContainsFunc(requests, func(r *Request) bool {
		return slices.ContainsFunc(r.tries, func(v *Visit) bool { return !v.rejected })
	})
}
