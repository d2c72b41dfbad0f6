package losses

import (
	"fmt"
	"slices"
	"testing"
)

// redirectsTo returns count redirects to location, each of which is followed to target.
func redirectsTo(count int, location, target func(n int) string) (all []Outcome) {
	for n := range count {
		all = append(all, redirect(fmt.Sprint("/item/", n), location(n)), response("a", target(n), 200))
	}
	return all
}

func upload(host string, sent, received int64) Outcome {
	o := response(host, "/", 200)
	o.Method, o.Sent, o.Received = "POST", sent, received
	return o
}

func TestYield_IncidentalPagesCountOnlyBesideAnother(t *testing.T) {
	login := func(int) string { return "/login?reason=expired" }
	robots, page := response("a", "/robots.txt", 200), response("a", "/", 200)
	accepted := robots
	accepted.Rule = "rules[0]"

	for name, c := range map[string]struct {
		outcomes []Outcome
		pages    int64
	}{
		"robots.txt":                     {[]Outcome{robots}, 0},
		"robots.txt and a page":          {[]Outcome{robots, page}, 2},
		"robots.txt that a rule accepts": {[]Outcome{accepted}, 1},
		"a login":                        {redirectsTo(manySources, login, login), 0},
		"a login and a missing page":     {append(redirectsTo(manySources, login, login), response("a", "/b", 404)), 0},
		"a login and a page":             {append(redirectsTo(manySources, login, login), page), manySources + 1},
		"a page with a few aliases":      {redirectsTo(3, login, login), 3},
		"one URL that is polled":         {slices.Repeat(redirectsTo(1, login, login), manySources), manySources},
		"a crawl with POST":              {[]Outcome{upload("api", 100, 100)}, 1},
		"an upload beside a crawl":       {[]Outcome{response("a", "/", 400), upload("api", 100, 100)}, 0},
	} {
		l := NewLedger()
		for _, o := range c.outcomes {
			l.Add(o)
		}
		if got := l.Yield(); got.Pages != c.pages {
			t.Errorf("%s: the yield is %+v, want %d pages", name, got, c.pages)
		}
	}
}

func TestLedger_TellsCrawledHostsFromStores(t *testing.T) {
	l, tracker := NewLedger(), upload("tracker", 100, 0)
	tracker.Role = Subresource
	l.Add(tracker)
	l.Add(upload("shop", 100, 0))
	l.Add(response("shop", "/", 200))
	for range 1000 {
		l.Add(upload("echo", 1000, 1100))
		l.Add(upload("search", 100, 2000))
	}
	if got := l.UploadHosts(); fmt.Sprint(got) != "[echo]" || !l.IsCrawled("shop") || !l.IsCrawled("search") {
		t.Errorf("these hosts have got only uploads: %v", got)
	}

	for n := range maxUploadHosts {
		l.Add(upload(fmt.Sprint("host", n), 100, 0))
	}
	if got := len(l.UploadHosts()); got != maxUploadHosts || !l.IsCrawled(fmt.Sprint("host", maxUploadHosts-1)) {
		t.Errorf("the ledger keeps %d hosts", got)
	}
}
