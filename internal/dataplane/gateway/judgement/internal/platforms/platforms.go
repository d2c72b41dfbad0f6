// Package platforms finds out when the hosts of a platform reject an exit together, because they
// share one limit for each address. Such rejections go to one record of package blocks for the
// whole platform, whose pauses and learned rate then apply to all of its hosts.
//
// A host is a member of a platform once one of its pages has had the platform's header field. Any
// host can forge that field, and a shop can have rules of its own, so a rejection counts for the
// platform only if other hosts have just rejected the same exit (exit.go). A rejection may lack the
// field, so a new host that rejects the exit along with the members becomes a guest: its requests
// wait for the platform's pauses too. If hosts of no known platform reject together, the package
// only names the field that their pages have in common (suggestion.go).
//
// Each principal has its own records. The package does no I/O and is given the time. Nothing in it
// is safe for concurrent use.
package platforms

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

const (
	// memory is how long a record or a conclusion is kept without new evidence.
	memory = 10 * time.Minute
	// maxExits bounds the exits whose rejections are recorded for one principal in one namespace.
	maxExits = 4096
	// runToPresume is how many new hosts in a row must be members of a platform with a limit before
	// the next new host is presumed to be a member too. The first requests to new hosts would
	// otherwise ignore the platform's pauses and its rate.
	runToPresume = 8
	// ordinaryRejections is how often a healthy host may reject its first requests while its
	// platform is at its limit. Delaying such a host would cost it its pages.
	ordinaryRejections = 4
	// delayPerRejection is how much each further rejection adds to Host.TestDelay, up to
	// longestTestDelay.
	delayPerRejection = 250 * time.Millisecond
	longestTestDelay  = 4 * time.Second
)

// Platform is what one principal has seen of one hosting platform, whose hosts share a rate limit,
// through the exits of one namespace.
type Platform struct {
	// Example is the first host whose response has identified the hosting platform.
	Example string

	name      string
	namespace string
	key       string
	members   int
	// sign names the kind, such as the status, of the last rejection that has counted for all hosts
	// of the hosting platform.
	sign string
	// signSaysLimit is the result of saysLimit for that rejection.
	signSaysLimit bool
	// limited is when the last rejection arrived that counted for all hosts of the hosting platform.
	limited time.Time
}

// KeyIn returns the site.PlatformKey of p. It returns "" if p is nil, or is the record for another
// namespace.
func (p *Platform) KeyIn(namespace string) string {
	if p == nil || p.namespace != namespace {
		return ""
	}
	return p.key
}

// IsLimiting reports whether several hosts of the hosting platform p have recently rejected the
// same exit, which shows a shared rate limit. p can be nil.
func (p *Platform) IsLimiting(now time.Time) bool { return p != nil && now.Sub(p.limited) < memory }

// Interpret returns the meaning of a kind of rejection from one host of the hosting platform p, which
// can be nil. In a crawl of many of the platform's hosts, the status 430 counts as a rate limit and not
// as a refusal, so that the gateway does not give up on the first host that meets the limit.
func (p *Platform) Interpret(sign site.Sign) site.Sign {
	if p != nil && p.members >= manyMembers && saysLimit(sign) {
		sign.Outcome = site.Limited
	}
	return sign
}

// Host is what is known about whether one host belongs to a hosting platform whose hosts share a
// rate limit. The zero value is for a host about which nothing is known.
type Host struct {
	// platform is the hosting platform of the host, or nil. The host is a member of it once the
	// host has served a page, and only a guest (a suspected member) before that.
	platform *Platform
	// served says that the host has served a page.
	served bool
	// isPresumed says that the host has not responded yet, so that its hosting platform is only
	// presumed from the hosts that came before it.
	isPresumed bool
	// refuted counts the rejections by this host, before it served any page, that turned out not to
	// come from its suspected hosting platform: the platform then served the same exit, and no
	// other host had rejected that exit.
	refuted int
	// hasSeenReopening says that this host, which has served no page yet, had rejected an exit together
	// with other hosts of its hosting platform, and that the platform now serves that exit again.
	hasSeenReopening bool
	// missedReopenings counts how often this host, which has served no page, rejected its next
	// request although its hosting platform had resumed serving an exit that the host had rejected.
	missedReopenings int
	// rejections counts the rejections by this host.
	rejections int
	// fields has those header fields of the host's first page that could identify its hosting platform.
	fields []string
}

// Platform returns the hosting platform to which h is known, suspected or presumed to belong. It
// returns nil if there is none.
func (h *Host) Platform() *Platform { return h.platform }

// IsGuest reports whether h is only suspected to be on a hosting platform: it has served no page,
// but has responded like a host of that platform.
func (h *Host) IsGuest() bool { return h.platform != nil && !h.served && !h.isPresumed }

// TestDelay returns how long a request to h leaves the test of a paused exit to the platform's other
// hosts. The more often a host has rejected requests without serving a page, the likelier it is to
// reject everybody, and such a host can never show that the platform's limit has ended.
func (h *Host) TestDelay() time.Duration {
	if h.served {
		return 0
	}
	return min(time.Duration(max(h.rejections-ordinaryRejections, 0))*delayPerRejection, longestTestDelay)
}

func (h *Host) rejectsEverybody() bool { return !h.served && h.missedReopenings >= reopeningsToLeave }

// Table has the records of hosting platforms, whose hosts share a rate limit, for each principal
// and namespace. The zero value is empty.
type Table struct {
	crawls map[crawlKey]*crawl
	// runs has, for each principal, how many of its latest new hosts in a row were members of the
	// same hosting platform.
	runs map[string]run
}

type run struct {
	platform *Platform
	hosts    int
}

// Meet is called for a new host of principal before its first request. It presumes that the host
// belongs to a hosting platform with a shared rate limit if enough of the previous new hosts did.
func (t *Table) Meet(principal string, h *Host, now time.Time) {
	if last := t.runs[principal]; last.hosts >= runToPresume && last.platform.IsLimiting(now) {
		h.platform = last.platform
		h.isPresumed = true
	}
}

// extendRun updates the principal's count of new hosts in a row on one hosting platform, after a
// new host has served its first page. p is the platform of that host, or nil.
func (t *Table) extendRun(principal string, p *Platform) {
	switch last := t.runs[principal]; p {
	case nil:
		delete(t.runs, principal)
	case last.platform:
		t.runs[principal] = run{p, last.hosts + 1}
	default:
		t.runs[principal] = run{p, 1}
	}
}

type crawlKey struct {
	principal string
	namespace string
}

type crawl struct {
	platforms map[string]*Platform
	exits     map[string]*exit
	suggester suggester
	seen      time.Time
}

// Response describes the response of a host to a request through an exit with a fixed address.
type Response struct {
	Principal string
	Namespace string
	Exit      string
	// Host is the record of the host that has responded.
	Host *Host
	// Name is the name of the host that has responded.
	Name string
	// Named is the name of the hosting platform that the header fields in Fields identify, or "".
	Named  string
	Fields Fields
	// Sign is the kind of rejection, and RetryAfter is the wait that it asks for. They are set only
	// for a rejection.
	Sign       site.Sign
	RetryAfter time.Duration
	Sent       time.Time
}

func (t *Table) open(r *Response, now time.Time) (*crawl, *exit) {
	key := crawlKey{r.Principal, r.Namespace}
	c := t.crawls[key]
	if c == nil {
		c = &crawl{platforms: map[string]*Platform{}, exits: map[string]*exit{}}
		if t.crawls == nil {
			t.crawls = map[crawlKey]*crawl{}
			t.runs = map[string]run{}
		}
		t.crawls[key] = c
	}

	c.seen = now
	x := c.exits[r.Exit]
	if x == nil {
		x = &exit{}
		if len(c.exits) < maxExits {
			c.exits[r.Exit] = x
		}
	}

	x.seen = now
	return c, x
}

// named returns the record of the hosting platform that the header fields of r identify, and adds
// the record if it is new. It returns nil if r identifies no platform.
func (c *crawl) named(r *Response) *Platform {
	if r.Named != "" && c.platforms[r.Named] == nil {
		c.platforms[r.Named] = &Platform{
			name:      r.Named,
			namespace: r.Namespace,
			key:       site.PlatformKey(r.Named, r.Principal),
			Example:   strings.Clone(r.Name),
		}
	}
	return c.platforms[r.Named]
}

// Served records a normal response. isPage says that the response is neither a redirect nor an
// error, both of which often come from another server.
func (t *Table) Served(r *Response, isPage bool, now time.Time) {
	h := r.Host
	isFirstPage := isPage && !h.served
	if !isFirstPage && h.platform == nil && r.Named == "" { // Most responses need no new record.
		if c := t.crawls[crawlKey{r.Principal, r.Namespace}]; isPage && c != nil && c.exits[r.Exit] != nil {
			c.exits[r.Exit].cancelRejection()
		}
		return
	}

	c, x := t.open(r, now)
	switch named := c.named(r); {
	case named != nil && isFirstPage, named != nil && h.served && named != h.platform:
		h.platform = named
		named.members++
	case named != nil:
		h.platform = named
	case isFirstPage:
		h.platform = nil
		h.fields = r.Fields.identifying()
		c.suggester.served(h)
	}

	if isFirstPage {
		t.extendRun(r.Principal, h.platform)
	}
	h.served = h.served || isPage
	x.served(h.platform, r.Sent)
}

// Rejection is a rejection by one host that counts for all hosts of its hosting platform, because
// they share a rate limit.
type Rejection struct {
	// RetryAfter is the shortest wait that the rejecting hosts of the hosting platform have asked
	// for, so that one host cannot pause the others for long. It is 0 unless each of those hosts
	// has asked for a wait.
	RetryAfter time.Duration
}

// Rejected records a rejection that may be a rate limit. It returns nil unless the rejection counts
// for all hosts of the same hosting platform.
func (t *Table) Rejected(r *Response, now time.Time) *Rejection {
	c, x := t.open(r, now)
	h := r.Host
	h.rejections++
	if h.hasSeenReopening {
		h.hasSeenReopening = false
		h.missedReopenings++
	}

	p := x.attribute(r, c.named(r), now)
	x.add(r, p, now)
	if p == nil && !h.rejectsEverybody() {
		c.suggester.rejected(r, x, now)
	}

	shared := x.corroborate(r, p, now)
	h.isPresumed = false
	switch {
	case shared != nil:
		p.sign = r.Sign.Name
		p.signSaysLimit = saysLimit(r.Sign)
		p.limited = now
		h.platform = p
	case h.served:
	case saysLimit(r.Sign) && h.refuted < refutationsToLeave:
		h.platform = p
	default:
		h.platform = nil
	}
	return shared
}

// saysLimit reports whether a kind of rejection, such as the status 430, is so rare on the open web
// that a rate limit is a likelier cause than a host which rejects everybody.
func saysLimit(sign site.Sign) bool {
	return sign.Outcome == site.Limited || sign.Name == "430"
}

// Complete fills in the hosts of the findings about hosting platforms, drops the findings about
// single hosts that those cover, and adds findings that suggest unknown platforms. hostOf returns
// the record of the host of a finding, or nil.
func (t *Table) Complete(
	findings []gatewayapi.Finding, hostOf func(*gatewayapi.Finding) *Host, now time.Time,
) []gatewayapi.Finding {
	findings = slices.DeleteFunc(findings, func(f gatewayapi.Finding) bool {
		if f.Platform != "" {
			return f.Conclusion != gatewayapi.Limits
		}
		h := hostOf(&f)
		return h != nil && h.isCovered(&f, now)
	})

	findings = t.addUnmeasuredLimits(findings, now)
	for i := range findings {
		f := &findings[i]
		if c := t.crawls[crawlKey{f.Principal, f.Namespace}]; c != nil && c.platforms[f.Platform] != nil {
			f.Host = c.platforms[f.Platform].Example
			f.Hosts = c.platforms[f.Platform].members
		}
	}

	for key, c := range t.crawls {
		if f, found := c.suggester.finding(now); found {
			f.Principal = key.principal
			f.Namespace = key.namespace
			findings = append(findings, f)
		}
	}
	return findings
}

// addUnmeasuredLimits adds a finding for each limiting platform that has none. Package blocks reports
// a limit only once it has measured a rate, which a short crawl may not allow. The findings about the
// platform's hosts are dropped before that, so nothing would explain their rejections.
func (t *Table) addUnmeasuredLimits(findings []gatewayapi.Finding, now time.Time) []gatewayapi.Finding {
	for key, c := range t.crawls {
		for _, p := range c.platforms {
			isAboutIt := func(f gatewayapi.Finding) bool {
				return f.Platform == p.name && crawlKey{f.Principal, f.Namespace} == key
			}
			if p.IsLimiting(now) && p.signSaysLimit && !slices.ContainsFunc(findings, isAboutIt) {
				findings = append(findings, gatewayapi.Finding{
					Namespace: key.namespace, Principal: key.principal, Platform: p.name,
					Conclusion: gatewayapi.Limits, Unsure: true, Sign: p.sign,
				})
			}
		}
	}
	return findings
}

// isCovered reports whether the finding f about the host h is redundant. It is if the finding about the
// host's hosting platform, or the finding about the hosts that have never served a page, says the same.
func (h *Host) isCovered(f *gatewayapi.Finding, now time.Time) bool {
	if !h.served && h.refuted >= refutationsToLeave {
		return f.Conclusion != gatewayapi.NeverServed
	}
	return h.platform.IsLimiting(now) && h.platform.sign == f.Sign
}

// Sweep forgets the crawls and the exits that have not been used for a long time.
func (t *Table) Sweep(now time.Time) {
	maps.DeleteFunc(t.runs, func(principal string, r run) bool {
		return t.crawls[crawlKey{principal, r.platform.namespace}] == nil
	})
	maps.DeleteFunc(t.crawls, func(_ crawlKey, c *crawl) bool {
		maps.DeleteFunc(c.exits, func(_ string, x *exit) bool { return now.Sub(x.seen) > memory })
		return now.Sub(c.seen) > memory
	})
}
