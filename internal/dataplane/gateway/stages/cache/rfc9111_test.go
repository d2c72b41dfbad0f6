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
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/stages/pipeline"
)

// exchange is a request, and the response that the site gives if it is asked. Its methods follow
// RFC 9111, and share no code with the cache.
type exchange struct {
	method, path, session string
	status                int
	body                  string
	request, response     []string
	// notModified has the fields of the 304 that the site sends to any conditional request. If it
	// is nil, the site ignores conditions.
	notModified         []string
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

// directive returns the seconds of the first directive with that name, which are 0 if its argument
// is no number.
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

// lifetime returns the freshness lifetime of section 4.2.1, in seconds.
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

// age returns the age of the response as in section 4.2.3, in seconds.
func (x *exchange) age(now time.Time) float64 {
	stated, _ := strconv.ParseUint(cmp.Or(field(x.response, "Age")...), 10, 64)
	apparent := max(0, x.received.Sub(x.date()).Seconds())
	corrected := float64(stated) + x.received.Sub(x.requested).Seconds()
	return max(apparent, corrected) + now.Sub(x.received).Seconds()
}

// forbidsSelecting returns the section that forbids a shared cache to keep the response of x for a
// later request, even with a validation.
func (x *exchange) forbidsSelecting(later *exchange) string {
	switch {
	case x.method != http.MethodGet, x.status != http.StatusOK, hasDirective(x.response, "no-store", "private"):
		return "3"
	case field(x.request, "Authorization") != nil && !hasDirective(x.response, "public", "s-maxage", "must-revalidate"):
		return "3.5"
	case x.path != later.path, x.method != later.method:
		return "4"
	case x.invalidated:
		return "4.4"
	case hasDirective(x.request, "no-store"):
		return "5.2.1"
	}

	// Origin counts although the RFC does not ask for that.
	for name := range strings.SplitSeq(strings.Join(append(field(x.response, "Vary"), "Origin"), ","), ",") {
		if name = strings.TrimSpace(name); name == "*" ||
			!slices.Equal(field(x.request, name), field(later.request, name)) {
			return "4.1"
		}
	}
	return ""
}

// forbidsHit returns the section that forbids giving the response of x to a later request without a
// validation, and with that head.
func (x *exchange) forbidsHit(later *exchange, head []string) string {
	age := x.age(later.requested)
	maxAge, limitsAge := directive(later.request, "max-age")
	minFresh, _ := directive(later.request, "min-fresh")
	switch {
	case hasDirective(x.response, "no-cache"):
		return "4"
	case age >= x.lifetime():
		return "4.2"
	case !slices.Equal(field(head, "Age"), []string{fmt.Sprint(int64(age))}):
		return "5.1"
	case limitsAge && age > maxAge, age+minFresh > x.lifetime():
		return "5.2.1"
	}
	return ""
}

// hasValidators reports whether all conditions in a request name the response of x, as in section 4.3.1.
func (x *exchange) hasValidators(request []string) bool {
	tag, date := field(request, "If-None-Match"), field(request, "If-Modified-Since")
	return (tag == nil || slices.Equal(tag, field(x.response, "ETag"))) &&
		(date == nil || slices.Equal(date, field(x.response, "Last-Modified")))
}

// isSelectedBy reports whether a 304 with those fields is about the response of x, as in section
// 4.3.4 but with the weak comparison.
func (x *exchange) isSelectedBy(notModified []string) bool {
	for _, name := range []string{"ETag", "Last-Modified"} {
		if stored, sent := field(x.response, name), field(notModified, name); stored != nil && sent != nil {
			return strings.TrimPrefix(stored[0], "W/") == strings.TrimPrefix(sent[0], "W/")
		}
	}
	return field(notModified, "ETag") == nil && field(notModified, "Last-Modified") == nil
}

// freshen applies the 304 of a later exchange to the response of x, as in section 3.2. The fields
// that the body depends on stay.
func (x *exchange) freshen(later *exchange) {
	isKept := func(line string) bool {
		return field([]string{line}, "ETag") != nil || field([]string{line}, "Last-Modified") != nil
	}
	x.response = slices.DeleteFunc(x.response, func(line string) bool {
		name, _, _ := strings.Cut(strings.ToLower(line), ": ")
		return name == "date" || name == "age" ||
			name != "vary" && !isKept(line) && field(later.notModified, name) != nil
	})

	x.response = append(x.response, slices.DeleteFunc(slices.Clone(later.notModified), isKept)...)
	x.request, x.requested, x.received = later.request, later.requested, later.received
}

// outcome says where the body of a response has come from.
type outcome int

const (
	fetched outcome = iota
	hit
	revalidated
	// refetched is for a body that was fetched again after a 304 that was not used.
	refetched
)

// checkedCache sends exchanges through a cache, and checks each reuse.
type checkedCache struct {
	*rig
	clock *clocktesting.FakeClock
	// sources has the exchanges that have got a body from the site, by the field X-Fetch of their
	// response.
	sources map[string]*exchange
}

func newCheckedCache(t *testing.T) *checkedCache {
	stopped := clocktesting.NewFakeClock(time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC))
	return &checkedCache{rig: newRig(t, stopped, nil), clock: stopped, sources: map[string]*exchange{}}
}

// run returns the response that the client of x gets, and the request to which the site has
// responded with 304, if any.
func (c *checkedCache) run(x *exchange) (body string, head *message.Head, validation []string) {
	c.site = func(req *pipeline.Request) *message.Response {
		c.clock.Step(2 * time.Second)
		x.received = c.clock.Now()
		if isConditional := req.Find("If-None-Match") != nil ||
			req.Find("If-Modified-Since") != nil; isConditional && x.notModified != nil {
			validation = linesOf(&req.Head)
			return notModified(x.notModified...)
		}

		for _, old := range c.sources {
			old.invalidated = old.invalidated ||
				old.path == x.path && x.method == http.MethodPost && x.status < http.StatusBadRequest
		}

		id := fmt.Sprint(len(c.sources))
		c.sources[id] = x
		resp := response(x.body, append(slices.Clone(x.response), "X-Fetch: "+id)...)
		resp.Status = x.status
		return resp
	}

	x.requested = c.clock.Now()
	req := c.request("a", x.path, x.request...)
	req.Method = x.method
	req.From.Session = x.session
	req.Record.Arrived = x.requested
	body, head = c.send(req)
	return body, head, validation
}

func (c *checkedCache) check(t *testing.T, x *exchange) outcome {
	body, head, validation := c.run(x)
	got := linesOf(head)
	source := c.sources[cmp.Or(field(got, "X-Fetch")...)]
	if source == nil || body != source.body || head.Status != source.status {
		t.Fatalf("the site has never sent %d %q with %q, which is the response to\n%+v", head.Status, body, got, x)
	}
	if source == x && validation != nil {
		return refetched
	}
	if source == x {
		return fetched
	}

	forbid := func(section string) {
		if section != "" {
			t.Fatalf("section %s forbids reusing\n%+v for\n%+v as\n%q after %q", section, source, x, got, validation)
		}
	}
	forbid(source.forbidsSelecting(x))

	result, ownCookies := hit, []string(nil)
	switch {
	case validation == nil:
		forbid(source.forbidsHit(x, got))
	case !source.hasValidators(validation):
		forbid("4.3.1")
	case !source.isSelectedBy(x.notModified):
		forbid("4.3.4")
	default:
		source.freshen(x)
		result, ownCookies = revalidated, field(x.notModified, "Set-Cookie")
	}

	for _, name := range []string{"Cache-Control", "Expires", "Date", "ETag"} {
		if !slices.Equal(field(got, name), field(source.response, name)) {
			forbid("3.2")
		}
	}

	if !slices.Equal(field(got, "Set-Cookie"), ownCookies) {
		t.Fatalf("the client of\n%+v has got other cookies than its own in %q", x, got)
	}
	return result
}

// chance draws the parts of exchanges.
type chance struct{ *rand.Rand }

// oneIn returns the prefix with one of the values once in n calls, and otherwise "".
func (c chance) oneIn(n int, prefix string, values ...string) string {
	if c.IntN(n) > 0 {
		return ""
	}
	return prefix + values[c.IntN(len(values))]
}

// validators returns fields that are mostly the same, so that many files are revalidated.
func (c chance) validators() []string {
	const day1, day2 = "Mon, 01 Jan 2029 00:00:00 GMT", "Tue, 02 Jan 2029 00:00:00 GMT"
	if c.IntN(4) > 0 {
		return []string{`ETag: "1"`, "Last-Modified: " + day1}
	}
	return []string{c.oneIn(2, "ETag: ", `"1"`, `W/"1"`, `"2"`), c.oneIn(2, "Last-Modified: ", day1, day2)}
}

func (c chance) responseFields(now time.Time) []string {
	at := func(seconds int) string { return now.Add(time.Duration(seconds) * time.Second).Format(http.TimeFormat) }
	return append(c.validators(),
		c.oneIn(2, "Cache-Control: ", "max-age=30", "public, MAX-AGE=10", "max-age=0", "max-age=-5",
			"max-age=+60", "max-age", "max-age=99999999999999999999", `x="a, max-age=60, b"`),
		c.oneIn(3, "cache-control: ", "s-maxage=8", "s-maxage=x", "max-age=60", "Private",
			`private="a"`, "no-store", "no-cache", "must-revalidate", "immutable"),
		c.oneIn(2, "Expires: ", at(40), at(15), at(-5), "0"),
		c.oneIn(2, "Date: ", at(0), at(-20), at(10), "today"), c.oneIn(4, "Age: ", "0", "7", "100", "old"),
		c.oneIn(2, "Vary: ", "Accept-Encoding", "cookie, accept-encoding", "Origin"),
		c.oneIn(6, "vary: ", "*", "Origin, *", "Cookie"),
		c.oneIn(8, "Set-Cookie: id=", fmt.Sprint(c.Uint64())),
	)
}

func (c chance) exchange(now time.Time) *exchange {
	status, _ := strconv.Atoi(cmp.Or(c.oneIn(8, "", "206", "304", "404", "500"), "200"))
	x := &exchange{
		method: cmp.Or(c.oneIn(10, "", http.MethodPost, http.MethodHead), http.MethodGet),
		path:   c.oneIn(1, "/", "a", "A", "a?1"), session: cmp.Or(c.oneIn(8, "", "b", ""), "a"),
		status: status, body: "script" + c.oneIn(10, "", "2"), response: c.responseFields(now),
		request: []string{
			c.oneIn(2, "Accept-Encoding: ", "gzip", "br", ""), c.oneIn(6, "accept-encoding: ", "br"),
			c.oneIn(6, "Cookie: ", "a=1", "a=2"), c.oneIn(10, "Authorization: ", "Basic YTpi"),
			c.oneIn(4, "Cache-Control: ", "no-cache", "no-store", "no-cache, no-store", "max-age=3", "min-fresh=20"),
			c.oneIn(6, "Origin: https://", "a.test", "b.test"),
		},
	}

	if c.IntN(8) > 0 || status == http.StatusNotModified {
		x.notModified = c.responseFields(now)
	}
	return x
}

func TestRandomExchanges_ReuseNothingThatRFC9111Forbids(t *testing.T) {
	const seeds, steps = 100, 200
	counts := map[outcome]int{}
	for seed := range uint64(seeds) {
		random, c := chance{rand.New(rand.NewPCG(seed, 0))}, newCheckedCache(t)
		for range steps {
			c.clock.Step(time.Duration(random.IntN(3)) * time.Second)
			counts[c.check(t, random.exchange(c.clock.Now()))]++
		}
	}

	t.Logf("of %d requests, %d were hits, %d were revalidated, and %d were fetched again after a 304",
		seeds*steps, counts[hit], counts[revalidated], counts[refetched])
	if counts[hit] < 1000 || counts[revalidated] < 400 || counts[refetched] < 40 {
		t.Error("those are too few to show anything")
	}
}

func FuzzResponseFields(f *testing.F) {
	f.Add("public, max-age=60", "Accept-Encoding", "3", "0")
	f.Add(`no-cache="a, b", s-maxage=9`, "Cookie, *", "0", "Tue, 01 Jan 2030 00:01:00 GMT")
	f.Add("no-cache", "Cookie", "0", "0")
	f.Fuzz(func(t *testing.T, control, vary, age, expires string) {
		c := newCheckedCache(t)
		for _, cookie := range []string{"Cookie: a", "Cookie: b", "Cookie: a", "Cookie: b"} {
			fields := []string{
				"Cache-Control: " + control, "Vary: " + vary, "Age: " + age, "Expires: " + expires, `ETag: "1"`,
			}
			c.check(t, &exchange{
				method: http.MethodGet, path: "/", status: http.StatusOK,
				request: []string{cookie}, response: fields, notModified: slices.Clone(fields),
			})
			c.clock.Step(5 * time.Second)
		}
	})
}
