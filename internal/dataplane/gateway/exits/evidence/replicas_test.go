package evidence_test

import (
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits/evidence"
)

// replica is the Store of one of several gateways, with the try of exitA.
type replica struct {
	*evidence.Store
	try *evidence.Try
}

func newReplica() replica { return replica{newStore(), tryOf(&evidence.Proxy{}, "shop.test")} }

// refuse has the site refuse a request through exitA and its controls. It reports whether that has banned the exit.
func (r replica) refuse(after time.Duration) (isBanned bool) {
	now, forbidden := start.Add(after), site.Sign{Outcome: site.Refused, Name: "403"}
	rejection := &blocks.Rejection{Request: requestOf(r.try, "/page"), Sign: forbidden, NeedsProof: true}
	rejection.Sent = now
	rejection.Exit.Replaceable = true
	for _, check := range r.Record(r.try, rejection, now).Checks {
		for r.Sites.Of(r.try).NextStep(check, now).Kind == blocks.Urgent {
			r.Record(r.try, blocks.ControlResult{Check: check, Exit: rejection.Exit, Summary: site.Summary{Sign: forbidden}, Sent: now}, now)
		}
	}
	return len(reportAt(r.Store, now).Bans) > 0
}

func (r replica) hear(resp gatewayapi.ReportResponse, after time.Duration) {
	r.Bans.Delivered(&gatewayapi.Report{}, &resp, start.Add(after))
}

func sharedPause(rejectedFor time.Duration) gatewayapi.ReportResponse {
	return gatewayapi.ReportResponse{Pauses: []gatewayapi.Pause{{Namespace: "ns", Site: "shop.test", Exit: "a", RejectedFor: gatewayapi.MillisOf(rejectedFor)}}}
}

func sharedEvent(kind gatewayapi.ExitEventKind) gatewayapi.ReportResponse {
	return gatewayapi.ReportResponse{ExitEvents: []gatewayapi.ExitEvent{{Namespace: "ns", Site: "shop.test", Exit: "a", Kind: kind}}}
}

func TestReplicas_CountOneStreakTowardsABan(t *testing.T) {
	for name, c := range map[string]struct {
		heard   gatewayapi.ReportResponse
		wantBan bool
	}{
		"nothing":                       {gatewayapi.ReportResponse{}, true},
		"an unknown kind of event":      {sharedEvent("other"), true},
		"a pause since the same time":   {sharedPause(9 * time.Second), true},
		"the pause of an older gateway": {sharedPause(0), false},
		"a page through the exit":       {sharedEvent(gatewayapi.ExitServed), false},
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
	if got := r.Sites.Of(r.try).Standing(exitA, start); got.Access != blocks.Excluded {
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
