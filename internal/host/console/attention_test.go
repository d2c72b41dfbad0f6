package console

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/host/attention"
)

// Package cli tests that the console has the same items as epx status.

func TestOverview_ShowsUrgentItemsFirstEvenWithoutProxies(t *testing.T) {
	t.Parallel()
	x := newRig(t)
	x.attention = []attention.Item{
		{Subject: "a", Text: "budget a: 82% is spent; it refills soon", Minor: true},
		{Subject: "b", Text: "the gateway is not reachable; see: its log"},
		{Subject: "c", Text: "long: " + strings.Repeat("x", maxLongText+1)},
	}

	x.open(nil)
	x.shows("/", "Needs attention 3 the gateway is not reachable see: its log long "+
		strings.Repeat("x", maxLongText)+"… budget a 82% is spent; it refills soon",
		"No proxies yet")
}

func TestOverview_IsNotGreenUnlessItHasReadTheItems(t *testing.T) {
	t.Parallel()
	x := newRig(t)
	x.put("a", "")
	result := make(chan error)
	x.open(func(o *Options) {
		o.Attention = func(context.Context) ([]attention.Item, error) { return nil, <-result }
	})
	x.shows("/", "Needs attention Loading…", "Loading…")
	result <- errors.New("the API has failed")
	x.shows("/", "the status cannot be read the API has failed")
	close(result)
	x.shows("/", "Nothing needs attention")
}
