package judgement_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement"
)

// playRefusals plays steps such as "a refuses", two seconds apart, for the proxies of one group. It
// reports whether the last refusal has shown that the destination is forbidden.
func playRefusals(steps []string) (isForbidden bool) {
	const address = "shop.test:443"
	all, now := &newStore().Refusals, start

	for _, step := range steps {
		now = now.Add(2 * time.Second)
		name, event, _ := strings.Cut(step, " ")
		sub := &judgement.Subject{GroupKey: "list", Spec: &gatewayapi.Proxy{Name: name}}

		// A slow try began before the previous step.
		sent := now.Add(-time.Second)
		event, isSlow := strings.CutSuffix(event, " slowly")
		if isSlow {
			sent = now.Add(-3 * time.Second)
		}

		switch event {
		case "refuses":
			isForbidden = all.Refused(sub, address, sent, now)
		case "opens":
			all.OpenedTunnel(sub, sent, now)
		case "reaches":
			all.Reached(sub, address)
		case "passes":
			all.Report(&gatewayapi.Report{}, now)
			all.Delivered(&gatewayapi.ReportResponse{Probed: []string{name}}, now)
		}
	}
	return isForbidden
}

func TestRefusals_ForbidADestinationOnlyAfterALaterTunnel(t *testing.T) {
	recovered := func(proxies int) (steps string) {
		for n := range proxies {
			steps += fmt.Sprintf("%[1]d refuses, %[1]d passes, ", n)
		}
		return steps
	}

	for name, c := range map[string]struct {
		steps       string
		isForbidden bool
	}{
		"a tunnel between two refusals":         {"a refuses, a opens, a refuses", true},
		"a probe between two refusals":          {"a refuses, a passes, a refuses", true},
		"the conclusion applies to the group":   {"a refuses, a opens, a refuses, b refuses", true},
		"many entries of a list open tunnels":   {recovered(8) + "a refuses", true},
		"only some entries have recovered":      {"a refuses, " + recovered(7) + "a refuses", false},
		"only refusals":                         {"a refuses, a refuses, a refuses", false},
		"a tunnel from before the outage":       {"a refuses, a opens slowly, a refuses", false},
		"a refusal from the end of the outage":  {"a refuses, a opens, a refuses slowly", false},
		"two outages with a page between them":  {"a refuses, a opens, b reaches, a refuses", false},
		"the vendor allows the host once again": {"a refuses, a opens, a refuses, a reaches, a refuses", false},
	} {
		if got := playRefusals(strings.Split(c.steps, ", ")); got != c.isForbidden {
			t.Errorf("%s: the destination is forbidden: %t, want %t", name, got, c.isForbidden)
		}
	}
}

func TestRefusals_ConfirmMoreDestinationsOfOnePrincipalThanTheyHold(t *testing.T) {
	all, now := &newStore().Refusals, start
	sub := &judgement.Subject{GroupKey: "list", Spec: &gatewayapi.Proxy{Name: "a"}}
	waiting := map[int]bool{}
	for n := range 600 {
		waiting[n] = true
	}

	for range 10 {
		for n := range 600 {
			if waiting[n] && all.Refused(sub, fmt.Sprintf("host%d.test:443", n), now, now) {
				delete(waiting, n)
			}
		}
		all.OpenedTunnel(sub, now.Add(time.Second), now.Add(time.Second))
		now = now.Add(2 * time.Second)
	}
	if len(waiting) > 0 {
		t.Errorf("the requests for %d of 600 hosts are still waiting", len(waiting))
	}
}
