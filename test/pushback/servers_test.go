package pushback_test

import (
	"cmp"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/test/limiter"
)

// visit is a request as a server sees it.
type visit struct {
	// address is that of the exit. url is the path with its query. For a POST, url is the body,
	// which names the page.
	address, host, url string
	method             string
	now                time.Time
	// cookie is empty for a request without one. key is its X-Api-Key, or else its User-Agent.
	cookie, key string
	// These count the pages that are being served: busy for the address, allBusy for everybody, and
	// cookieBusy for the cookie.
	busy, allBusy, cookieBusy int
	// batch and delay are set for a visit that is served. batch is 0 unless the page is that of a
	// cursor.
	batch int
	delay time.Duration
	// fields are for a model that adds header fields to the page, through setup.pageFields.
	fields []message.Field
	// cause says why a generated site has rejected the visit. It is only for the trace and the
	// counts of decisions.
	cause cause
}

// member returns the address without the number that a rotating endpoint adds to it.
func (v *visit) member() string {
	name, _, _ := strings.Cut(v.address, "#")
	return name
}

func (v *visit) path() string {
	path, _, _ := strings.Cut(v.url, "?")
	return path
}

// page returns the number in which the path ends, apart from the extension of an image. It is -1 if
// there is none.
func (v *visit) page() int {
	name := strings.TrimSuffix(v.path(), ".jpg")
	n, err := strconv.Atoi(name[len(strings.TrimRight(name, "0123456789")):])
	if err != nil {
		return -1
	}
	return n
}

// rejection is a response that is not the page. If it has no status, it describes what happens to
// the connection.
type rejection struct {
	status int
	fields []message.Field
	delay  time.Duration
	// refuses says that the proxy cannot connect, and drops that nothing comes back. Otherwise the
	// connection is closed.
	refuses, drops bool
	// untrusted says that the site's certificate cannot be verified.
	untrusted bool
}

var (
	closed, refused, dropped = &rejection{}, &rejection{refuses: true}, &rejection{drops: true}
	badCertificate           = &rejection{untrusted: true}
	challenge                = status(403).with("Cf-Mitigated", "challenge")
)

// turnsAway reports whether the request has not got as far as the server.
func (r *rejection) turnsAway() bool { return r.refuses || r.drops || r.untrusted }

// isTrouble reports whether r shows a problem. It is false for the responses that a healthy site
// gives too.
func (r *rejection) isTrouble() bool {
	return !slices.Contains([]int{http.StatusOK, http.StatusNotFound, http.StatusGone}, r.status)
}

func status(code int) *rejection { return &rejection{status: code} }

func (r *rejection) with(name, value string) *rejection {
	changed := *r
	changed.fields = append(slices.Clone(r.fields), message.Field{Name: name, Value: value})
	return &changed
}

func (r *rejection) after(d time.Duration) *rejection {
	changed := *r
	changed.delay = d
	return &changed
}

// model decides how a server responds to a visit. It returns nil to serve the page.
type model func(v *visit) *rejection

// limited applies a limiter to each address.
func limited(l limiter.Limiter, r *rejection) model {
	return when(func(v *visit) bool { return l.Take(v.address, v.busy, v.now) > 0 }, r)
}

func bucket(rate, burst float64, r *rejection) model {
	return limited(limiter.TokenBucket(rate, burst), r)
}

// window accepts n requests in any period.
func window(n int, period time.Duration, countsRejected bool, r *rejection) model {
	if countsRejected {
		return limited(limiter.StrictWindow(n, period), r)
	}
	return limited(limiter.SlidingWindow(n, period), r)
}

func penalty(n int, block time.Duration, r *rejection) model {
	return limited(limiter.Penalty(n, block), r)
}

// inTotal counts all addresses as one.
func inTotal(m model) model {
	return func(v *visit) *rejection {
		all := *v
		all.address, all.busy = "", v.allBusy
		r := m(&all)
		v.cause = all.cause
		return r
	}
}

func when(applies func(*visit) bool, r *rejection) model {
	return func(v *visit) *rejection {
		if applies(v) {
			return r
		}
		return nil
	}
}

func connections(n int, r *rejection) model { return limited(limiter.Concurrency(n, time.Second), r) }

func always(r *rejection) model { return func(*visit) *rejection { return r } }

// quota bans an address permanently after n requests.
func quota(n int, r *rejection) model {
	return aBan.explains(limited(limiter.SlidingWindow(n, limiter.Forever), r))
}

// jail blocks an address in the firewall after that many rejections, as fail2ban does.
func jail(strikes int, m model) model {
	return banning(limiter.NewBan(strikes, limiter.Forever), refused, m)
}

// escalate refuses an address while it has had more than that many rejections in a period, as
// HAProxy can with http_err_rate.
func escalate(errors int, period time.Duration, m model) model {
	return banning(limiter.NewBan(errors+1, period), status(403), m)
}

// banning responds with r to the addresses that ban has banned, and otherwise as m does. Every
// rejection counts as a strike, including those of the ban.
func banning(ban *limiter.Ban, r *rejection, m model) model {
	judge := either(aBan.explains(when(func(v *visit) bool { return ban.Left(v.address, v.now) > 0 }, r)), m)
	return func(v *visit) *rejection {
		got := judge(v)
		if got != nil {
			ban.Strike(v.address, v.now)
		}
		return got
	}
}

// outage rejects every request for the time d, beginning after 40 requests.
func outage(d time.Duration, r *rejection) model { return outageAfter(40, d, r) }

func outageAfter(requests int, d time.Duration, r *rejection) model {
	count, began := 0, time.Time{}
	return anOutage.explains(when(func(v *visit) bool {
		if count++; count > requests {
			began = cmp.Or(began, v.now)
		}
		return v.now.Sub(began) < d
	}, r))
}

// overload is an outage that lets one request in four through, whatever the rate.
func overload(d time.Duration, r *rejection) model {
	during, count := outage(d, r), 0
	return when(func(v *visit) bool {
		count++
		return during(v) != nil && count%4 != 0
	}, r)
}

func byChance(random *rand.Rand, share float64, r *rejection) model {
	return chance.explains(when(func(*visit) bool { return random.Float64() < share }, r))
}

func pages(which func(page int) bool, r *rejection) model {
	return aBadURL.explains(when(func(v *visit) bool { return v.page() >= 0 && which(v.page()) }, r))
}

func either(first, second model) model {
	return func(v *visit) *rejection {
		if r := first(v); r != nil {
			return r
		}
		return second(v)
	}
}

// cached serves a URL that has been served before without asking m.
func cached(m model) model {
	stored := map[string]bool{}
	return func(v *visit) *rejection {
		if stored[v.url] {
			return nil
		}
		r := m(v)
		stored[v.url] = r == nil
		return r
	}
}
