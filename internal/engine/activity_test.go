package engine_test

import (
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"
	clocktesting "k8s.io/utils/clock/testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/health"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/usage"
)

func TestActivity_ForgetsThePagesOfADeletedProxy(t *testing.T) {
	clock := clocktesting.NewFakeClock(time.Unix(1e9, 0))
	e, err := engine.New(engine.Options{
		Fleet: fleet.NewStore(), Clock: clock,
		Health: health.Options{Prober: health.NewProber(health.ProberOptions{})},
	})
	if err != nil {
		t.Fatal(err)
	}
	crawl := func(proxy string, pages, bans int64) {
		traffic := &usage.Traffic{Principal: "team", Host: "shop.example", Proxy: proxy}
		traffic.Results.OK = pages
		traffic.Bans = bans
		e.Activity.Add(traffic)
	}
	key := types.NamespacedName{Namespace: "a", Name: "p"}
	e.Fleet.Apply(&fleet.Proxy{Key: key, UID: "first"})
	crawl(key.String(), 20, 0)
	e.Fleet.Remove(key, "first")
	clock.Step(time.Minute)
	crawl("a/other", 1, 0)

	e.Fleet.Apply(&fleet.Proxy{Key: key, UID: "second"})
	crawl(key.String(), 5, 1)
	if got := e.Activity.Pages("team", "shop.example").PerBan; got != 5 {
		t.Errorf("got %d pages per ban, want the 5 of the second proxy of that name", got)
	}
}
