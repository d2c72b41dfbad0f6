package cache_test

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	clocktesting "k8s.io/utils/clock/testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

// exchange is a request, and the response that the site gives if it is asked. Its methods follow RFC 9111, and share no code with the cache.
type exchange struct {
	method, path        string
	status              int
	request, response   []string
	requested, received time.Time
	invalidated         bool
}

func field(lines []string, name string) (values []string) {
	for _, line := range lines {
		if own, value, isField := strings.Cut(line, ": "); isField && strings.EqualFold(own, name) {
			values = append(values, value)
		}
	}
	return values
}

var directivePattern = regexp.MustCompile(`([^\s,="]+)(?:=("[^"]*"|[^,\s]*))?`)

// directive returns the seconds of the first directive with that name, which are 0 if its argument is no number.
func directive(lines []string, name string) (seconds float64, has bool) {
	for _, match := range directivePattern.FindAllStringSubmatch(strings.Join(field(lines, "Cache-Control"), ","), -1) {
		if strings.EqualFold(match[1], name) {
			n, _ := strconv.ParseUint(strings.Trim(match[2], `"`), 10, 64)
			return float64(n), true
		}
	}
	return 0, false
}

func hasDirective(lines []string, names ...string) bool {
	return slices.ContainsFunc(names, func(name string) bool {
		_, has := directive(lines, name)
		return has
	})
}

func (x *exchange) date() time.Time {
	if date, err := http.ParseTime(cmp.Or(field(x.response, "Date")...)); err == nil {
		return date
	}
	return x.received
}

// lifetime is that of section 4.2.1, in seconds.
func (x *exchange) lifetime() float64 {
	if seconds, has := directive(x.response, "s-maxage"); has {
		return seconds
	}
	if seconds, has := directive(x.response, "max-age"); has {
		return seconds
	}
	expires, _ := http.ParseTime(cmp.Or(field(x.response, "Expires")...))
	return expires.Sub(x.date()).Seconds()
}

// age is that of section 4.2.3, in seconds.
func (x *exchange) age(now time.Time) float64 {
	stated, _ := strconv.ParseUint(cmp.Or(field(x.response, "Age")...), 10, 64)
	apparent := max(0, x.received.Sub(x.date()).Seconds())
	corrected := float64(stated) + x.received.Sub(x.requested).Seconds()
	return max(apparent, corrected) + now.Sub(x.received).Seconds()
}

// forbidsReuse returns the section that forbids a shared cache to give the response of x to a later request, with that head.
func (x *exchange) forbidsReuse(later *exchange, head *message.Head) string {
	age := x.age(later.requested)
	maxAge, limitsAge := directive(later.request, "max-age")
	minFresh, _ := directive(later.request, "min-fresh")
	switch {
	case x.method != http.MethodGet, x.status != head.Status, hasDirective(x.response, "no-store", "private"):
		return "3"
	case field(x.request, "Authorization") != nil && !hasDirective(x.response, "public", "s-maxage", "must-revalidate"):
		return "3.5"
	case x.path != later.path, x.method != later.method, hasDirective(x.response, "no-cache"):
		return "4"
	case age >= x.lifetime():
		return "4.2"
	case x.invalidated:
		return "4.4"
	case head.Find("Age") == nil || head.Find("Age").Value != fmt.Sprint(int64(age)):
		return "5.1"
	case hasDirective(x.request, "no-store"), limitsAge && age > maxAge, age+minFresh > x.lifetime():
		return "5.2.1"
	}
	for name := range strings.SplitSeq(strings.Join(field(x.response, "Vary"), ","), ",") {
		if name = strings.TrimSpace(name); name == "*" || !slices.Equal(field(x.request, name), field(later.request, name)) {
			return "4.1"
		}
	}
	return ""
}

// checkedCache sends exchanges through a cache, and checks each hit.
type checkedCache struct {
	*rig
	clock   *clocktesting.FakeClock
	fetched map[string]*exchange
}

func newCheckedCache(t *testing.T) *checkedCache {
	stopped := clocktesting.NewFakeClock(time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC))
	return &checkedCache{rig: newRig(t, stopped, nil), clock: stopped, fetched: map[string]*exchange{}}
}

func (c *checkedCache) check(t *testing.T, x *exchange) (isHit bool) {
	c.respond = func(fetch int64) *message.Response {
		c.clock.Step(2 * time.Second)
		x.received = c.clock.Now()
		for _, old := range c.fetched {
			old.invalidated = old.invalidated || old.path == x.path && x.method == http.MethodPost && x.status < http.StatusBadRequest
		}
		c.fetched[fmt.Sprint(fetch)] = x
		resp := response(fmt.Sprint(fetch), x.response...)
		resp.Status = x.status
		return resp
	}
	x.requested = c.clock.Now()
	req := c.request("a", x.path, x.request...)
	req.Method = x.method
	req.Record.Arrived = x.requested
	body, head := c.send(req)
	source := c.fetched[body]
	if source == x {
		return false
	}
	if section := source.forbidsReuse(x, head); section != "" {
		t.Fatalf("section %s forbids reusing\n%+v for\n%+v as\n%+v", section, source, x, head)
	}
	return true
}

func randomExchange(random *rand.Rand, now time.Time) *exchange {
	oneIn := func(n int, name string, values ...string) string {
		if random.IntN(n) > 0 {
			return ""
		}
		return name + values[random.IntN(len(values))]
	}
	at := func(seconds int) string { return now.Add(time.Duration(seconds) * time.Second).Format(http.TimeFormat) }
	status, _ := strconv.Atoi(cmp.Or(oneIn(8, "", "206", "304", "404", "500"), "200"))
	return &exchange{
		method: cmp.Or(oneIn(10, "", http.MethodPost, http.MethodHead), http.MethodGet), path: oneIn(1, "/", "a", "A", "a?1"), status: status,
		request: []string{
			oneIn(2, "Accept-Encoding: ", "gzip", "br", ""), oneIn(6, "accept-encoding: ", "br"), oneIn(3, "Cookie: ", "a=1", "a=2"), oneIn(10, "Authorization: ", "Basic YTpi"),
			oneIn(4, "Cache-Control: ", "no-cache", "no-store", "no-cache, no-store", "max-age=3", "min-fresh=20"),
		},
		response: []string{
			oneIn(2, "Cache-Control: ", "max-age=30", "public, MAX-AGE=10", "max-age=0", "max-age=-5", "max-age=+60", "max-age", "max-age=99999999999999999999", `x="a, max-age=60, b"`),
			oneIn(3, "cache-control: ", "s-maxage=8", "s-maxage=x", "max-age=60", "Private", `private="a"`, "no-store", "no-cache", "must-revalidate", "immutable"),
			oneIn(2, "Expires: ", at(40), at(15), at(-5), "0"), oneIn(2, "Date: ", at(0), at(-20), at(10), "today"), oneIn(4, "Age: ", "0", "7", "100", "old"),
			oneIn(2, "Vary: ", "Accept-Encoding", "cookie, accept-encoding", "Origin"), oneIn(6, "vary: ", "*", "Origin, *", "Cookie"),
		},
	}
}

func TestRandomExchanges_ReuseNothingThatRFC9111Forbids(t *testing.T) {
	const seeds, steps = 100, 100
	hits := 0
	for seed := range uint64(seeds) {
		random, c := rand.New(rand.NewPCG(seed, 0)), newCheckedCache(t)
		for range steps {
			c.clock.Step(time.Duration(random.IntN(3)) * time.Second)
			if c.check(t, randomExchange(random, c.clock.Now())) {
				hits++
			}
		}
	}
	t.Logf("%d of %d requests were hits", hits, seeds*steps)
	if hits < seeds*steps/10 {
		t.Error("those are too few to show anything")
	}
}

func FuzzResponseFields(f *testing.F) {
	f.Add("public, max-age=60", "Accept-Encoding", "3", "0")
	f.Add(`no-cache="a, b", s-maxage=9`, "Cookie, *", "0", "Tue, 01 Jan 2030 00:01:00 GMT")
	f.Fuzz(func(t *testing.T, control, vary, age, expires string) {
		c := newCheckedCache(t)
		fields := []string{"Cache-Control: " + control, "Vary: " + vary, "Age: " + age, "Expires: " + expires}
		for _, cookie := range []string{"Cookie: a", "Cookie: b", "Cookie: a"} {
			c.check(t, &exchange{method: http.MethodGet, path: "/", status: http.StatusOK, request: []string{cookie}, response: fields})
			c.clock.Step(5 * time.Second)
		}
	})
}
