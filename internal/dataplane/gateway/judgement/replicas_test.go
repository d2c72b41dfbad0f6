package judgement_test

import (
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
)

var (
	forbidden = site.Sign{Outcome: site.Refused, Name: "403"}
	tooMany   = site.Sign{Outcome: site.Limited, Name: "429"}
)

// replica is the Store of one of several gateways, with the try of exitA.
type replica struct {
	*judgement.Store
	try *judgement.Subject
}

func newReplica() replica { return replica{newStore(), tryOf(&judgement.Proxy{}, "shop.test")} }

// refuse has the site refuse a request through exitA and its controls. It reports whether that has
// banned the exit.
func (r replica) refuse(after time.Duration) (isBanned bool) {
	now := start.Add(after)
	rejection := blocks.Rejection{Request: requestOf(r.try, "/page"), Sign: forbidden, NeedsProof: true}
	rejection.Sent = now
	rejection.Exit.Replaceable = true

	_, effects := r.RecordRejection(r.try, rejection, now)
	for _, check := range effects.Checks {
		for r.Sites.Of(r.try).NextStep(check, now).Kind == blocks.Urgent {
			r.Record(r.try, blocks.ControlResult{
				Check: check, Exit: rejection.Exit, Sign: forbidden, Sent: now,
			}, now)
		}
	}
	return len(reportAt(r.Store, now).Bans) > 0
}

func (r replica) hear(resp gatewayapi.ReportResponse, after time.Duration) {
	resp.Gateways = 2
	r.Bans.Delivered(&gatewayapi.Report{}, &resp, start.Add(after))
}

func sharedPause(rejectedFor time.Duration) gatewayapi.ReportResponse {
	return gatewayapi.ReportResponse{Pauses: []gatewayapi.Pause{
		{Namespace: "ns", Site: "shop.test", Exit: "a", RejectedFor: gatewayapi.MillisOf(rejectedFor)},
	}}
}

func sharedEvent(kind gatewayapi.ExitEventKind) gatewayapi.ReportResponse {
	event := gatewayapi.ExitEvent{
		Namespace: "ns", Site: "shop.test", Exit: "a", Group: exitA.Group, Principal: "team", Kind: kind,
	}
	return gatewayapi.ReportResponse{ExitEvents: []gatewayapi.ExitEvent{event}}
}

func TestReplicas_CountOneStreakTowardsABan(t *testing.T) {
	for name, c := range map[string]struct {
		heard   gatewayapi.ReportResponse
		wantBan bool
	}{
		"nothing":                     {gatewayapi.ReportResponse{}, true},
		"an unknown kind of event":    {sharedEvent("other"), true},
		"a pause since the same time": {sharedPause(9 * time.Second), true},
		"a pause that has just begun": {sharedPause(0), false},
		"a trial":                     {sharedEvent(gatewayapi.ExitTried), false},
		"a page through the exit":     {sharedEvent(gatewayapi.ExitServed), false},
	} {
		t.Run(name, func(t *testing.T) {
			r := newReplica()
			serve(r.Store, r.try)
			r.refuse(time.Second)
			r.hear(c.heard, 10*time.Second)
			if got := r.refuse(22 * time.Second); got != c.wantBan {
				t.Errorf("the exit is banned: %t, want %t", got, c.wantBan)
			}
		})
	}
}

func TestReplicas_LearnFromTheBanOfAnother(t *testing.T) {
	first, second := newReplica(), newReplica()
	first.hear(gatewayapi.ReportResponse{Gateways: 2}, 0)
	ban(t, first.Store, first.try)
	var report gatewayapi.Report
	first.Report(&report, false, start)

	serve(second.Store, second.try)
	second.refuse(time.Second)
	second.hear(gatewayapi.ReportResponse{ExitEvents: report.ExitEvents}, time.Second)
	if !second.refuse(2 * time.Second) {
		t.Errorf("after the events %v, the second gateway still waits for the refusal to last", report.ExitEvents)
	}
}

func TestReplicas_DoNotWaitForAnExitThatAnotherHasFoundRefused(t *testing.T) {
	r, pause := newReplica(), sharedPause(time.Minute)
	serve(r.Store, r.try)
	pause.Pauses[0].Refused = true
	r.hear(pause, 0)
	if got := r.Sites.Of(r.try).Availability(exitA, start); got.Access != blocks.Excluded {
		t.Errorf("the standing is %+v", got)
	}
}

func TestReplicas_ASiteThatServesAnotherIsNotHopeless(t *testing.T) {
	r := newReplica()
	r.refuse(0)
	before := r.Assess(r.try)
	r.hear(sharedEvent(gatewayapi.ExitServed), time.Second)
	if after := r.Assess(r.try); before.Reached || !after.Reached {
		t.Errorf("the assessment has gone from %+v to %+v", before, after)
	}
}

// news returns what the operator would pass on to the other gateways.
func (r replica) news(after time.Duration) gatewayapi.ReportResponse {
	var report gatewayapi.Report
	r.Report(&report, false, start.Add(after))
	return gatewayapi.ReportResponse{Pauses: report.Pauses, Rejecting: report.Rejecting, ExitEvents: report.ExitEvents}
}

func TestReplicas_AnExitThatAnotherKeepsUsingHasHadNoRest(t *testing.T) {
	first, second := newReplica(), newReplica()
	serve(first.Store, first.try)
	serve(second.Store, second.try)
	first.refuse(time.Second)
	second.refuse(20 * time.Second)
	first.hear(second.news(20*time.Second), 20*time.Second)
	if first.refuse(22 * time.Second) {
		t.Error("the exit is banned, although a limit that counts rejected requests has had no time to end")
	}
	if !first.refuse(40 * time.Second) {
		t.Error("the exit is not banned after a rest")
	}
}

func TestReplicas_OneGoesOnWithTheStreakOfAnother(t *testing.T) {
	first, second := newReplica(), newReplica()
	serve(first.Store, first.try)
	serve(second.Store, second.try)
	first.refuse(time.Second)
	first.refuse(2 * time.Second)
	second.hear(first.news(2*time.Second), 2*time.Second)
	if !second.refuse(22 * time.Second) {
		t.Error("the second gateway has begun to count again")
	}
}

func TestReplicas_TellOfTheirPagesOnlyOnceTheSiteRejectsOne(t *testing.T) {
	served, refused := newReplica(), newReplica()
	serve(served.Store, served.try)
	if news := served.news(0); len(news.ExitEvents)+len(news.Rejecting) > 0 {
		t.Errorf("a healthy site has caused the report %+v", news)
	}

	refused.refuse(0)
	served.hear(refused.news(0), 0)
	refused.hear(served.news(time.Second), time.Second)
	if got := refused.Assess(refused.try); !got.HasServed || !got.Group.HasWorked {
		t.Errorf("the assessment is %+v, want an exit and a group that have worked", got)
	}
}

func TestReplicas_ShareALimitOnlyWithinAPrincipalAndNeverEchoIt(t *testing.T) {
	for principal, want := range map[string]bool{"team": true, "other": false} {
		r := newReplica()
		serve(r.Store, r.try)
		told := gatewayapi.RejectingSite{
			Namespace: "ns", Site: "shop.test", Principal: principal,
			Facts: []gatewayapi.SiteFact{{Sign: tooMany, Meaning: "limit"}},
		}
		effects := r.Bans.Delivered(&gatewayapi.Report{},
			&gatewayapi.ReportResponse{Gateways: 2, Rejecting: []gatewayapi.RejectingSite{told}}, start)
		if got := r.Sites.Of(r.try).LimitsWith(tooMany, start); got != want {
			t.Errorf("the limit of %s is known: %t, want %t", principal, got, want)
		}
		if echoed := r.news(0).Rejecting; len(effects.Rates)+len(echoed) > 0 {
			t.Errorf("a gateway that was never rejected paces by %v, and reports %v", effects.Rates, echoed)
		}
	}
}

func TestReplicas_ThePagesOfAnotherEndNoPauseEarly(t *testing.T) {
	r := newReplica()
	serve(r.Store, r.try)
	for _, after := range []time.Duration{time.Second, 2 * time.Second, 4 * time.Second} {
		r.refuse(after)
	}
	r.hear(sharedEvent(gatewayapi.ExitServed), 5*time.Second)
	wantOpen(t, r.Store, r.try, 5*time.Second, false)
}

// limit has the site tell exitA to wait for a second, in a way that needs no control.
func (r replica) limit(after time.Duration) {
	sign := tooMany
	sign.HasRetryAfter = true
	rejection := blocks.Rejection{
		Request: requestOf(r.try, "/page"), Sign: sign, RetryAfter: time.Second, Corroborated: true,
	}
	rejection.Sent = start.Add(after)
	r.RecordRejection(r.try, rejection, rejection.Sent)
}

func (r replica) serve(after time.Duration) judgement.Effects {
	page := &blocks.Served{Request: requestOf(r.try, "/known"), Grade: site.Served}
	page.Sent = start.Add(after)
	return r.RecordServed(r.try, page, page.Sent)
}

func TestReplicas_ALimitDatesFromTheBeginningOfAJoinedStreak(t *testing.T) {
	r, pause := newReplica(), sharedPause(15*time.Second)
	pause.Pauses[0].Principal = "team"
	pause.Pauses[0].Sign = tooMany
	r.serve(0)
	r.hear(pause, 20*time.Second)
	r.limit(23 * time.Second)

	rates := r.serve(25 * time.Second).Rates
	if want := start.Add(5 * time.Second); len(rates) != 1 || !rates[0].Limit.Began.Equal(want) {
		t.Errorf("the gateway has learned %+v, want one limit that began at %v", rates, want)
	}
}

func TestReplicas_ThePageOfAnotherEndsAShortPauseButNoOutage(t *testing.T) {
	for after, wantTest := range map[time.Duration]bool{2100 * time.Millisecond: false, 20 * time.Second: true} {
		r := newReplica()
		r.serve(0)
		r.limit(time.Second)
		r.hear(sharedEvent(gatewayapi.ExitServed), after)
		if got := r.Sites.Of(r.try).Availability(exitA, start.Add(after)); got.Access != blocks.Open ||
			got.Test != wantTest {
			t.Errorf("after %v, the standing is %+v, want an open exit that needs a test: %t", after, got, wantTest)
		}
	}
}
