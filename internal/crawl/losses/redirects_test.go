package losses

import (
	"fmt"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

// redirect returns the outcome of a GET for a path of https://a that was redirected to location.
func redirect(path, location string) Outcome {
	o := response("a", path, 302)
	o.NoteRedirect(&message.Head{Status: o.Status, Fields: []message.Field{{Name: "location", Value: location}}})
	return o
}

func TestOutcome_IsLostOnlyIfItIsRedirectedToTheSameURL(t *testing.T) {
	for _, c := range []struct {
		path, location string
		want           Verdict
	}{
		{"/b/c?d=1", "/b/c?d=1", Lost},
		{"/b/c?d=1", "https://A:443/b/c?d=1#top", Lost},
		{"/b/c?d=1", "https://a:/b/c?d=1", Lost},
		{"/b/c?d=1", "//a/b/c?d=1", Lost},
		{"/b/c?d=1", "../b/c?d=1", Lost},
		{"/b/c?d=1", "?d=1", Lost},
		{"/b/c?d=1", "#top", Lost},
		{"/", "https://a", Lost},
		{"/%C3%BC%20|?e=100%", "/ü |?e=100%", Lost},
		{"/b/c?d=1", "http://a/b/c?d=1", Page},
		{"/b/c?d=1", "https://a:8443/b/c?d=1", Page},
		{"/b/c?d=1", "https://www.a/b/c?d=1", Page},
		{"/b/c?d=1", "/b/c?d=2", Page},
		{"/b/c?d=1", "/b/c", Page},
		{"/b/c?", "/b/c", Page},
		{"/b/c", "/b/c/", Page},
		{"/b/c", "/b/C", Page},
		{"/b/../c", "/c", Page},
		{"//c", "/c", Page},
		{"/%7Eb", "/~b", Page},
		{"/b%7Cc", "/b|c", Page},
		{"/b", "https://[", Page},
		{"/robots.txt", "/robots.txt", Settled},
	} {
		if o := redirect(c.path, c.location); o.Verdict() != c.want {
			t.Errorf("%s to %s: the verdict is %d, want %d", c.path, c.location, o.Verdict(), c.want)
		}
	}
}

func TestLedger_CountsRedirects(t *testing.T) {
	moved, back := redirect("/b", "/b/"), redirect("/b", "/b")
	page := response("a", "/b", 200)
	with := func(o Outcome, change func(*Outcome)) Outcome {
		change(&o)
		return o
	}
	accepted := func(o *Outcome) { o.Rule = "rules[0]" }
	head := func(o *Outcome) { o.Method = "HEAD" }

	for name, c := range map[string]struct {
		outcomes                          []Outcome
		pages, redirects, uncounted, lost int64
	}{
		"a redirect and its target":      {[]Outcome{moved, response("a", "/b/", 200)}, 2, 1, 1, 0},
		"a 304":                          {[]Outcome{response("a", "/b", 304)}, 1, 0, 0, 0},
		"a 300 without a Location":       {[]Outcome{response("a", "/b", 300)}, 1, 1, 1, 0},
		"a redirect that a rule accepts": {[]Outcome{with(moved, accepted)}, 1, 1, 0, 0},
		"a GET after a redirected HEAD":  {[]Outcome{with(moved, head), page}, 1, 1, 0, 0},
		"a loop":                         {[]Outcome{back, back, back}, 0, 3, 0, 1},
		"a loop after a page":            {[]Outcome{page, back}, 1, 1, 0, 1},
		"a page after a loop":            {[]Outcome{back, page}, 1, 1, 0, 0},
		"a loop that a rule accepts":     {[]Outcome{with(back, accepted)}, 1, 1, 0, 0},
		"a loop of a HEAD":               {[]Outcome{with(back, head)}, 1, 1, 1, 0},
		"a loop of an image":             {[]Outcome{with(back, func(o *Outcome) { o.Role = Subresource })}, 0, 1, 0, 0},
		"a POST to its own page":         {[]Outcome{with(back, func(o *Outcome) { o.Method = "POST" })}, 1, 1, 1, 0},
	} {
		l := NewLedger()
		for _, o := range c.outcomes {
			l.Add(o)
		}

		redirects, uncounted := l.Redirects(), l.Yield().Redirects
		got := fmt.Sprint(l.Pages(), redirects, uncounted, l.Report().Count)
		if want := fmt.Sprint(c.pages, c.redirects, c.uncounted, c.lost); got != want {
			t.Errorf("%s: the pages, redirects, uncounted pages and losses are %s, want %s", name, got, want)
		}
	}
}

func TestLedger_ARedirectThatIsAnUnknownBlockPageIsSubtractedOnce(t *testing.T) {
	l := NewLedger()
	l.Add(response("a", "/", 200))
	l.Add(redirect("/b", "/blocked"))
	l.Revoke(Copies{Host: "a", Status: 302, Responses: 1})
	if uncounted := l.Yield().Redirects; l.Pages() != 1 || uncounted != 0 {
		t.Errorf("of %d pages, %d do not count", l.Pages(), uncounted)
	}
}

func TestURLOf_IgnoresTheCaseOfTheHost(t *testing.T) {
	m := &message.Request{Address: "Shop.test:80", Path: "/A"}
	if got := URLOf(m); got != "http://shop.test/A" {
		t.Errorf("the URL is %s", got)
	}
}
