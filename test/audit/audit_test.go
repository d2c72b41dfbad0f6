package audit_test

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/test/audit"
)

const (
	host, secret = "shop.example", "s3cret"
	randomURL    = "/file/0123456789abcdef0123456789abcdef"
	slack        = 500 * time.Millisecond
	// moment is how long a site takes if it responds promptly.
	moment = 10 * time.Millisecond
)

// advance lets simulated time pass.
func advance(d time.Duration) { <-time.After(d) }

// crawl acts as the clients, the gateway and the site, and records what they do in its Log.
type crawl struct {
	audit.Log
	terms audit.Terms
}

// request is a client's request, or one that the gateway sends itself. In the second case, number
// is that of the client's request which has caused it.
type request struct {
	log *audit.Log
	audit.Message
	number string
}

func message(url string, fields ...string) audit.Message {
	m := audit.Message{Method: http.MethodGet, Host: host, URL: url, Header: http.Header{}}
	for _, field := range fields {
		name, value, _ := strings.Cut(field, ": ")
		m.Header.Set(name, value)
	}
	return m
}

func (c *crawl) ask(url string, fields ...string) request {
	m := message(url, fields...)
	return request{&c.Log, m, c.Ask(audit.Request{Message: m})}
}

// own returns a request that the gateway makes because of r.
func (r request) own(url string, fields ...string) request {
	r.Message = message(url, fields...)
	return r
}

func (r request) arrive(exit string) (visit string) {
	r.Header = r.Header.Clone()
	r.Header.Set(audit.RequestField, r.number)
	return r.log.Arrive(audit.Visit{Message: r.Message, Exit: exit})
}

// visit records a try to which the site responds promptly.
func (r request) visit(exit string, status int) (visit string) {
	visit = r.arrive(exit)
	advance(moment)
	r.log.Leave(visit, status == http.StatusForbidden)
	return visit
}

// finish records the try whose response the client gets.
func (r request) finish(exit string, status int) request {
	r.log.Answer(r.number, status, r.visit(exit, status))
	advance(moment)
	return r
}

func (c *crawl) get(url string, fields ...string) request {
	return c.ask(url, fields...).finish("a", http.StatusOK)
}

// race starts a second try when the first has run for the time after, and gives the response of the
// second to the client.
func (r request) race(after time.Duration, status int) {
	first := r.arrive("a")
	advance(after)
	r.finish("b", status)
	r.log.Leave(first, false)
}

// refetch gives the client a response after the time held, and then sends the request again.
// whileReading says that the client is still reading the body at that point.
func (r request) refetch(held time.Duration, whileReading bool) {
	first := r.visit("a", http.StatusOK)
	advance(held)
	r.log.Answer(r.number, http.StatusOK, first)
	if !whileReading {
		r.log.BodyEnded(first)
	}

	advance(time.Second)
	r.visit("b", http.StatusOK)
	r.log.BodyEnded(first)
}

// wantRules fails the test unless the result has breaches of exactly these rules.
func wantRules(t *testing.T, result error, rules string) {
	t.Helper()
	var got []string
	for _, breach := range audit.Breaches(result) {
		got = append(got, breach.Rule)
	}
	if strings.Join(got, " ") != rules || (result == nil) != (rules == "") {
		t.Errorf("want breaches of %q, got: %v", rules, result)
	}
}

// pair simulates two versions of a crawl. It breaks the rule if bad is true. Otherwise it keeps the
// rule, and differs as little as possible.
type pair func(c *crawl, bad bool)

func pick[T any](bad bool, breaking, keeping T) T {
	if bad {
		return breaking
	}
	return keeping
}

func playPairs(t *testing.T, rule string, pairs map[string]pair) {
	t.Helper()
	for name, play := range pairs {
		for _, bad := range []bool{true, false} {
			t.Run(name+pick(bad, "/broken", "/kept"), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					c := &crawl{terms: audit.Terms{Host: host, Secrets: []string{secret}}}
					play(c, bad)
					wantRules(t, c.CheckVisits(c.terms), pick(bad, rule, ""))
				})
			})
		}
	}
}

func TestCheck_AHealthySiteGetsLittleElse(t *testing.T) {
	playPairs(t, "R55", map[string]pair{
		"a request is repeated only after a rejection": func(c *crawl, bad bool) {
			c.terms.FlawlessProxies = true
			r := c.ask("/1")
			r.visit("a", pick(bad, http.StatusOK, http.StatusForbidden))
			r.finish("b", http.StatusOK)
		},
		"a request is repeated only through proxies with flaws": func(c *crawl, bad bool) {
			c.terms.FlawlessProxies = bad
			c.ask("/1").race(time.Second, http.StatusOK)
		},
		"a request is repeated only at a slow site": func(c *crawl, bad bool) {
			c.terms.FlawlessProxies = true
			c.ask("/1").race(pick(bad, time.Second, 2*time.Second), http.StatusOK)
		},
		"twenty pages allow eleven requests of the gateway's own and robots.txt": func(c *crawl, bad bool) {
			c.terms.FlawlessProxies = true
			var r request
			for page := range 20 {
				r = c.get(fmt.Sprint("/", page))
			}
			for range 11 {
				r.own("/").visit("a", http.StatusOK)
			}
			r.own(pick(bad, "/", "/robots.txt")).visit("a", http.StatusOK)
		},
		"visits that may be controls count as the gateway's own": func(c *crawl, bad bool) {
			c.terms.FlawlessProxies = true
			c.terms.Slack = slack
			for page := range pick(bad, 11, 10) {
				r := c.ask(fmt.Sprint("/", page))
				first := r.visit("a", http.StatusOK)
				r.visit("b", http.StatusOK)
				c.Answer(r.number, http.StatusOK, first)
			}
		},
		"a repeat long before the response is no control": func(c *crawl, bad bool) {
			c.terms.FlawlessProxies = true
			c.terms.Slack = slack
			r := c.ask("/1")
			first := r.visit("a", http.StatusOK)
			r.visit("b", http.StatusOK)
			advance(pick(bad, slack, slack/2))
			c.Answer(r.number, http.StatusOK, first)
		},
	})
}

func TestCheck_TheGatewaysOwnRequestsAreNobodys(t *testing.T) {
	playPairs(t, "R56", map[string]pair{
		"they have no cookie": func(c *crawl, bad bool) {
			c.get("/1").own("/", pick(bad, "Cookie: a=b", "Accept: */*")).visit("a", http.StatusOK)
		},
		"they have no key in any field": func(c *crawl, bad bool) {
			c.get("/1").own("/", "X-Custom: "+pick(bad, secret, "public")).visit("a", http.StatusOK)
		},
		"a slow page is fetched again only while its client reads it": func(c *crawl, bad bool) {
			c.ask("/1", "Cookie: a=b").refetch(8*time.Second, !bad)
		},
		"a prompt page is not fetched again": func(c *crawl, bad bool) {
			c.ask("/1", "Cookie: a=b").refetch(pick(bad, moment, 8*time.Second), true)
		},
		"a page with credentials is not fetched again": func(c *crawl, bad bool) {
			c.ask("/1", pick(bad, "Authorization: a", "Cookie: a=b")).refetch(8*time.Second, true)
		},
		"they use the controlPath": func(c *crawl, bad bool) {
			c.terms.ControlPath = "/health"
			c.get("/1").own(pick(bad, "/1", "/health")).visit("a", http.StatusOK)
		},
		"they use a page that has worked": func(c *crawl, bad bool) {
			c.get("/1").own(pick(bad, "/2?_=x1", "/1?_=x1")).visit("a", http.StatusOK)
		},
		"they use no query that is repeated": func(c *crawl, bad bool) {
			c.get("/cursor?id=a")
			c.get(pick(bad, "/cursor?id=a", "/cursor?id=b")).own("/cursor?id=a").visit("a", http.StatusOK)
		},
		"they use a random URL only through its exit": func(c *crawl, bad bool) {
			c.get(randomURL).own(randomURL).visit(pick(bad, "b", "a"), http.StatusOK)
		},
		"only a visit within the slack may be a try that has lost": func(c *crawl, bad bool) {
			c.terms.ControlPath = "/health"
			c.terms.Slack = slack
			r := c.get("/1")
			advance(pick(bad, slack, slack/2))
			r.visit("b", http.StatusOK)
		},
	})
}

func TestCheck_TriesMeetOnlyIfThatIsHarmless(t *testing.T) {
	playPairs(t, "R57", map[string]pair{
		"a request with credentials is alone": func(c *crawl, bad bool) {
			c.ask("/1", pick(bad, "Authorization: Basic eDp5", "Cookie: a=b")).race(time.Minute, http.StatusOK)
		},
		"a browser's static file need not be alone": func(c *crawl, bad bool) {
			c.ask("/1?key="+secret, "Sec-Fetch-Dest: "+pick(bad, "document", "image")).race(time.Second, http.StatusOK)
		},
		"a URL is repeated for a minute": func(c *crawl, bad bool) {
			c.get("/cursor")
			advance(pick(bad, 59*time.Second, time.Minute))
			c.ask("/cursor").race(time.Second, http.StatusOK)
		},
		"a request of a session is alone": func(c *crawl, bad bool) {
			m := message("/1")
			number := c.Ask(audit.Request{Message: m, Session: pick(bad, "cart", "")})
			c.ExitEnds("a", time.Now()) // the second try may move the session
			c.Told(number)
			request{&c.Log, m, number}.race(time.Minute, http.StatusOK)
		},
		"a request with a cookie is alone for ten seconds": func(c *crawl, bad bool) {
			c.ask("/1", "Cookie: a=b").race(pick(bad, 9*time.Second, 10*time.Second), http.StatusOK)
		},
		"an error beats no running try": func(c *crawl, bad bool) {
			c.ask("/1").race(time.Second, pick(bad, http.StatusGone, http.StatusOK))
		},
		"the end of a connection may take the slack": func(c *crawl, bad bool) {
			c.terms.Slack = slack
			r := c.ask("/1?key=" + secret)
			first := r.arrive("a")
			advance(time.Second)
			r.finish("b", http.StatusOK)
			advance(pick(bad, slack, slack/2))
			c.Leave(first, false)
		},
	})
}

func TestCheck_StatedLimitsBind(t *testing.T) {
	playPairs(t, "R58", map[string]pair{
		"a control takes its own turn": func(c *crawl, bad bool) {
			c.terms.Total = time.Second
			r := c.get("/1")
			advance(pick(bad, 900*time.Millisecond, time.Second))
			r.own("/").visit("b", http.StatusOK)
		},
		"each exit has its own rate": func(c *crawl, bad bool) {
			c.terms.PerExit = time.Second
			c.get("/1")
			c.ask("/2").finish(pick(bad, "a", "b"), http.StatusOK)
		},
		"only robots.txt is free of the Crawl-delay": func(c *crawl, bad bool) {
			c.terms.CrawlDelay = time.Second
			c.get("/1").own(pick(bad, "/", "/robots.txt")).visit("a", http.StatusOK)
		},
		"the slack is allowed once and not for each request": func(c *crawl, bad bool) {
			c.terms.Total = time.Second
			c.terms.Slack = slack
			for page := range pick(bad, 3, 2) {
				c.get(fmt.Sprint("/", page))
				advance(600 * time.Millisecond)
			}
		},
		"a URL that always fails has maxTries": func(c *crawl, bad bool) {
			c.terms.FlawlessProxies = true
			c.terms.MaxTries = 2
			c.get("/1")
			r := c.ask("/2")
			r.visit("a", http.StatusForbidden)
			r.visit(pick(bad, "a", "never served"), http.StatusForbidden)
			r.finish("a", http.StatusForbidden)
		},
	})
}

func TestCheck_EveryVisitIsCounted(t *testing.T) {
	for name, test := range map[string]struct {
		changes audit.Counts
		rules   string
	}{
		"exact counts":                     {},
		"a retry that has not arrived":     {changes: audit.Counts{"retry": 1}},
		"a missing retry":                  {audit.Counts{"retry": -1}, "R59"},
		"a missing robots.txt":             {audit.Counts{"robots": -1}, "R59"},
		"a first try counted as a retry":   {audit.Counts{"first": -1, "retry": 1}, "R59"},
		"a retry counted as a first try":   {audit.Counts{"first": 1, "retry": -1}, "R59"},
		"a control counted as a retry":     {audit.Counts{"control": -1, "retry": 1}, "R59"},
		"a control counted for robots.txt": {audit.Counts{"control": -1, "robots": 1}, "R59"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := &crawl{}
				r := c.ask("/1")
				r.visit("a", http.StatusForbidden)
				r.finish("b", http.StatusOK)
				r.own("/").visit("a", http.StatusOK)
				r.own("/robots.txt").visit("a", http.StatusOK)

				counts := audit.Counts{"first": 1, "retry": 1, "control": 1, "robots": 1}
				for reason, change := range test.changes {
					counts[reason] += change
				}

				wantRules(t, c.Check(audit.Terms{}, counts), test.rules)
			})
		})
	}
}

func TestBreaches_FindsThoseOfJoinedResults(t *testing.T) {
	first := &audit.Breach{Rule: "R55"}
	second := &audit.Breach{Rule: "R59"}
	wantRules(t, errors.Join(errors.Join(first, nil), second), "R55 R59")
}

// triesTwice is a gateway that sends each request to its site twice.
type triesTwice struct{ site http.Handler }

func (g triesTwice) RoundTrip(req *http.Request) (*http.Response, error) {
	g.site.ServeHTTP(httptest.NewRecorder(), req)
	advance(moment)
	second := httptest.NewRecorder()
	g.site.ServeHTTP(second, req)
	return second.Result(), nil
}

func TestSite_TellsARejectionByItsStatusOrItsPage(t *testing.T) {
	for name, test := range map[string]struct {
		status      int
		body, rules string
	}{
		"a page":         {http.StatusOK, "a product", "R55"},
		"a missing page": {http.StatusNotFound, "", "R55"},
		"a limit":        {http.StatusTooManyRequests, "", ""},
		"a block page":   {http.StatusOK, "solve the captcha", ""},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var log audit.Log
				pages := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
					w.WriteHeader(test.status)
					fmt.Fprint(w, test.body)
				})
				site := log.Site(pages, func(*http.Request) string { return "a" }, "captcha")

				req := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "https://"+host+":8443/1", http.NoBody)
				resp, err := log.Client(triesTwice{site}, "", "").RoundTrip(req)
				if err != nil {
					t.Fatal(err)
				}
				defer resp.Body.Close()

				wantRules(t, log.Check(audit.Terms{FlawlessProxies: true}, audit.Counts{"first": 1, "retry": 1}), test.rules)
			})
		})
	}
}
