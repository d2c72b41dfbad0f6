package losses

import (
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
)

func response(host, path string, status int) Outcome {
	return Outcome{
		Method: "GET", Host: host, URL: "https://" + host + path,
		Result: gatewayapi.OK, Status: status,
	}
}

func TestLedger_TellsWhichPagesDoNotCountForTheMinimum(t *testing.T) {
	missing, accepted, head := response("a", "/missing", 404), response("a", "/", 400), response("a", "/", 405)
	accepted.Rule = "rules[0]"
	head.Method = "HEAD"
	for name, c := range map[string]struct {
		outcomes              []Outcome
		pages, all, uncounted int64
	}{
		"a 400 beside a page":       {[]Outcome{response("a", "/", 200), response("a", "/b", 400)}, 1, 0, 1},
		"a 400 that a rule accepts": {[]Outcome{accepted}, 1, 1, 0},
		"a 404 before a page":       {[]Outcome{missing, response("a", "/", 200)}, 2, 1, 0},
		"a 410 after a 304":         {[]Outcome{response("a", "/", 304), response("a", "/b", 410)}, 2, 1, 0},
		"a 404 after a redirect":    {[]Outcome{response("a", "/", 301), missing}, 2, 1, 1},
		"a 404 after robots.txt":    {[]Outcome{response("a", "/robots.txt", 200), missing}, 2, 1, 1},
		"a page of another host":    {[]Outcome{response("b", "/", 200), missing}, 2, 1, 1},
		"a GET after a HEAD's 405":  {[]Outcome{head, response("a", "/", 200)}, 1, 0, 0},
	} {
		l := NewLedger()
		for _, o := range c.outcomes {
			l.Add(o)
		}
		if all, uncounted := l.ClientErrors(), l.Yield().ClientErrors; l.Pages() != c.pages || all != c.all || uncounted != c.uncounted {
			t.Errorf("%s: of %d pages, %d are 4xx, and %d do not count", name, l.Pages(), all, uncounted)
		}
	}
}

func TestLedger_OnlyASites4xxForRobotsTxtIsNoLoss(t *testing.T) {
	prohibited := response("a", "/robots.txt", 403)
	prohibited.Error = "destination_prohibited"
	for o, want := range map[Outcome]Verdict{
		response("a", "/robots.txt", 401):   Settled,
		response("a", "/robots.txt", 500):   Lost,
		response("a", "/b/robots.txt", 401): Lost,
		prohibited:                          Lost,
	} {
		if got := o.Verdict(); got != want {
			t.Errorf("%+v: the verdict is %d, want %d", o, got, want)
		}
	}
}

func TestLedger_CopiesOfAnUnknownPageCanBecomePagesAgain(t *testing.T) {
	l, copied := NewLedger(), response("a", "/missing", 404)
	copied.Unknown = &UnknownPage{Host: "a", Status: 404}
	l.Add(response("a", "/", 200))
	l.Add(copied)
	l.Revoke(Copies{UnknownPage: *copied.Unknown, Responses: -1})
	if all := l.ClientErrors(); l.Pages() != 2 || all != 1 || l.Report().Count != 0 || len(l.UnknownPages()) != 0 {
		t.Errorf("there are %d pages, %d of them 4xx, and the losses are %+v", l.Pages(), all, l.Report())
	}
}
