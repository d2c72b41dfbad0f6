package server

import (
	"maps"
	"math"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

func TestSessionMoves_AreCheckedAndPrivateAndTheirTotalLasts(t *testing.T) {
	f := newPacedFixture(t)
	moved := func(principal string, moves map[gatewayapi.MoveCause]int64) gatewayapi.Usage {
		return gatewayapi.Usage{Proxy: "ns/near", Principal: principal, Target: "shop.example", SessionMoves: moves}
	}
	f.reportAs(t, "g", gatewayapi.Report{Usage: []gatewayapi.Usage{
		moved("a", map[gatewayapi.MoveCause]int64{"broken": 2, "gone": -1, "budget": 0, "newer": 1, "": 1}),
		moved("a", map[gatewayapi.MoveCause]int64{"broken": 1, "cooldown": 1}),
		moved("b", map[gatewayapi.MoveCause]int64{"cooldown": math.MaxInt64}),
	}})

	wants := map[string]map[string]int64{
		"a":        {"broken": 3, "cooldown": 1, "other": 2},
		"b":        {"cooldown": math.MaxInt64},
		"observer": {"broken": 3, "cooldown": math.MaxInt64, "other": 2},
	}
	for principal, want := range wants {
		got, err := f.clientOf(t, principal).Activity(t.Context(), client.ActivityQuery{})
		if err != nil || len(got.Rows) != 1 || !maps.Equal(got.Rows[0].SessionMoves, want) ||
			!maps.Equal(got.Total.SessionMoves, want) {
			t.Errorf("the activity of %s is %+v: %v", principal, got, err)
		}
	}

	f.clock.Step(time.Hour)
	for principal, want := range wants {
		if got, err := f.clientOf(t, principal).SiteStatus(t.Context()); err != nil ||
			!maps.Equal(got.SessionMoves, want) {
			t.Errorf("after an hour, %s has the moves %v: %v", principal, got.SessionMoves, err)
		}
	}
}

func TestNeedsSession_IsPrivateAndAboutOneHostAndOutlastsItsGateway(t *testing.T) {
	f := newPacedFixture(t)
	f.reportAs(t, "g", gatewayapi.Report{
		Leaving: true,
		Usage:   []gatewayapi.Usage{{Proxy: "ns/near", Principal: "a", Target: "cdn.example", Connections: 1}},
		Findings: []gatewayapi.Finding{
			{Namespace: "ns", Host: "shop.example", Principal: "a", Conclusion: gatewayapi.NeedsSession},
		},
	})

	for principal, want := range map[string]int{"a": 1, "b": 0} {
		if got, err := f.clientOf(t, principal).SiteStatus(t.Context()); err != nil || len(got.Findings) != want {
			t.Errorf("%s sees %+v: %v", principal, got.Findings, err)
		}
	}

	if got := f.rowSeenBy(t, "a", "cdn.example").Findings; len(got) != 0 {
		t.Errorf("a host has the finding of another host of its Site: %+v", got)
	}
}
