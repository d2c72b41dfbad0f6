package judgement_test

import (
	"slices"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/ownership"
)

var (
	exitA     = blocks.Exit{ID: "a", Name: "ns/a", Group: "pool/main", GroupSize: 10}
	challenge = site.Sign{Outcome: site.Refused, Name: "challenge", Final: true}
)

func requestOf(try *judgement.Subject, path string) blocks.Request {
	origin := blocks.Origin{
		Site: try.Scope.Key, Principal: try.Principal, Group: exitA.Group,
		ControlPath: "/control",
	}
	return blocks.Request{Exit: exitA, Origin: origin, Sent: start, Path: path, Use: ownership.AsSent}
}

func serve(s *judgement.Store, try *judgement.Subject) {
	s.RecordServed(try, &blocks.Served{Request: requestOf(try, "/known"), Grade: site.Served}, start)
}

// ban makes the site of try refuse an exit that has worked, and then its control requests. It
// returns the check, which goes on to test the exit.
func ban(t *testing.T, s *judgement.Store, try *judgement.Subject) *blocks.Check {
	t.Helper()
	serve(s, try)
	_, effects := s.RecordRejection(try, blocks.Rejection{Request: requestOf(try, "/page"), Sign: challenge}, start)
	if len(effects.Checks) != 1 {
		t.Fatalf("the rejection has caused %+v, want a check", effects)
	}

	check := effects.Checks[0]
	for s.Sites.Of(try).NextStep(check, start).Kind == blocks.Urgent {
		effects = s.Record(try,
			blocks.ControlResult{Check: check, Exit: exitA, Sign: challenge, Sent: start},
			start)
	}

	if !effects.ReportDue || !effects.Wake {
		t.Fatalf("the last control request has caused %+v, want a prompt report and waiting requests woken", effects)
	}
	return check
}

func reportAt(s *judgement.Store, now time.Time) *gatewayapi.Report {
	r := &gatewayapi.Report{}
	s.Bans.Report(r, now)
	return r
}

func wantBans(t *testing.T, got []gatewayapi.Ban, hosts ...string) {
	t.Helper()
	var want []gatewayapi.Ban
	for _, host := range hosts {
		want = append(want, gatewayapi.Ban{Name: "ns/a", ID: "a", Principal: "team", Host: host})
	}
	if !slices.Equal(got, want) {
		t.Errorf("got the bans %+v, want %+v", got, want)
	}
}

func wantOpen(t *testing.T, s *judgement.Store, try *judgement.Subject, after time.Duration, want bool) {
	t.Helper()
	if got := s.Sites.Of(try).Availability(exitA, start.Add(after)); (got.Access == blocks.Open) != want {
		t.Errorf("after %v, the standing at %s is %+v, want the exit to be open: %t", after, try.Host, got, want)
	}
}

func TestBans_HoldAndAreRepeatedForTheirCooldownWhileTheOperatorIsAway(t *testing.T) {
	for name, c := range map[string]struct {
		spec     *site.Spec
		cooldown time.Duration
	}{
		"the default cooldown":   {nil, time.Hour},
		"a Site without one":     {&site.Spec{}, time.Hour},
		"the cooldown of a Site": {&site.Spec{CooldownSeconds: 90}, 90 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			s, try := newStore(), tryOf(&judgement.Proxy{}, "shop.test")
			try.Site.Spec = c.spec
			ban(t, s, try)
			for _, after := range []time.Duration{0, c.cooldown - time.Second} {
				r := reportAt(s, start.Add(after))
				wantBans(t, r.Bans, "shop.test")
				wantOpen(t, s, try, after, false)
				s.Bans.Undelivered(r)
			}

			wantBans(t, reportAt(s, start.Add(c.cooldown)).Bans)
			wantOpen(t, s, try, c.cooldown, true)
		})
	}
}

func TestBans_AreLeftToTheOperatorOnceTheyAreDelivered(t *testing.T) {
	s, p := newStore(), &judgement.Proxy{}
	delivered, later := tryOf(p, "shop.test"), tryOf(p, "news.test")
	ban(t, s, delivered)
	r := reportAt(s, start)
	ban(t, s, later) // the report is on its way
	s.Bans.Delivered(r, &gatewayapi.ReportResponse{}, start)

	wantBans(t, reportAt(s, start).Bans, "news.test")
	wantOpen(t, s, delivered, 0, false) // the operator's cooldown has not arrived yet
	wantOpen(t, s, delivered, time.Second, true)
	wantOpen(t, s, later, time.Second, false)
}

func TestBans_ReportALiftedBanUntilItIsDelivered(t *testing.T) {
	s, try := newStore(), tryOf(&judgement.Proxy{}, "shop.test")
	check := ban(t, s, try)
	s.Bans.Delivered(reportAt(s, start), &gatewayapi.ReportResponse{}, start)
	now := s.Sites.Of(try).NextStep(check, start).At
	s.Record(try, blocks.Sending{Exit: exitA}, now)
	s.Record(try,
		blocks.ControlResult{Check: check, Exit: exitA, Grade: site.Served, Sent: now},
		now)

	s.Bans.Undelivered(reportAt(s, now))
	r := reportAt(s, now)
	wantBans(t, r.Lifted, "shop.test")
	s.Bans.Delivered(r, &gatewayapi.ReportResponse{}, now)
	wantBans(t, reportAt(s, now).Lifted)
}

func TestBans_KeepThePauseOfAnotherGatewayOnlyWhileTheOperatorRepeatsIt(t *testing.T) {
	s, try := newStore(), tryOf(&judgement.Proxy{}, "shop.test")
	serve(s, try)
	pauses := []gatewayapi.Pause{
		{Namespace: "ns", Site: "shop.test", Exit: "a"},
		{Namespace: "ns", Site: "unknown.test", Exit: "a"},
	}
	s.Bans.Delivered(reportAt(s, start), &gatewayapi.ReportResponse{Pauses: pauses}, start)
	wantOpen(t, s, try, time.Second, false)
	wantOpen(t, s, try, 2*time.Second, true)

	if effects := s.Bans.Delivered(reportAt(s, start), &gatewayapi.ReportResponse{}, start); !effects.Wake {
		t.Error("the end of the pause wakes no request")
	}
	wantOpen(t, s, try, 0, true)
}

func TestBans_UnbanClearsOnlyTheHostsBelowItsTarget(t *testing.T) {
	s, p := newStore(), &judgement.Proxy{}
	below, other := tryOf(p, "www.shop.test"), tryOf(p, "news.test")
	ban(t, s, below)
	ban(t, s, other)
	s.Bans.Unban([]judgement.Unban{{Proxy: below.Spec, Target: "shop.test", Site: "shop.test"}}, start)
	wantOpen(t, s, below, 0, true)
	wantOpen(t, s, other, 0, false)
}

func TestBans_AreLiftedOnlyAtTheSitesThatTurnLearningOff(t *testing.T) {
	s, p := newStore(), &judgement.Proxy{}
	ban(t, s, tryOf(p, "shop.test"))
	ban(t, s, tryOf(p, "news.test"))
	s.Bans.Unlearn(site.NewIndex([]*site.Spec{
		{Namespace: "ns", Name: "shop", Hosts: []string{"shop.test"}, NoLearning: true},
	}), start)
	wantBans(t, reportAt(s, start).Lifted, "shop.test")
}
