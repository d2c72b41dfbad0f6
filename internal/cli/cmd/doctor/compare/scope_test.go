package compare

import (
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

func TestDecide_TellsALimitPerAddressFromOneOnTheTotal(t *testing.T) {
	for name, c := range map[string]struct {
		burst *Burst
		want  Scope
		says  string
	}{
		"no burst":               {nil, "", "limits the rate"},
		"the exit is limited":    {&Burst{OK: 9, RateLimited: 15, PerSecond: 12}, PerAddress, "per address"},
		"it is not":              {&Burst{OK: 23, RateLimited: 1, PerSecond: 9}, InTotal, "all addresses together"},
		"the burst was too slow": {&Burst{OK: 24, PerSecond: 5}, "", "limits the rate"},
		"a few are limited":      {&Burst{OK: 20, RateLimited: 4, PerSecond: 12}, "", "limits the rate"},
		"most have failed":       {&Burst{OK: 5, PerSecond: 12}, "", "limits the rate"},
	} {
		g := Group{
			ID: "pool/own", LearnedRate: "3/s",
			Exits: []Exit{{Proxy: "a", Inspected: Response{Result: site.OK}}}, Burst: c.burst,
		}
		r := Decide(Question{Host: "shop.test"}, []Group{g})
		if r.Finding != RateLimited || r.Groups[0].Scope != c.want || !strings.Contains(r.Message, c.says) {
			t.Errorf("%s: %s, %q: %s", name, r.Finding, r.Groups[0].Scope, r.Message)
		}
	}
}

func TestBurst_CountsEveryRejectionOfTheSiteAndNoneOfTheGateway(t *testing.T) {
	got := burstOf([]Response{
		{Result: site.OK, Status: 200},
		{Result: site.RateLimited, Status: 429},
		{Result: site.Banned, Status: 403},
		{Result: Failed, Status: 503},
		{Result: Failed, Error: "connection_terminated"},
		{Result: Failed, Error: "rate_limited"},
	}, time.Second)
	if want := (Burst{OK: 1, RateLimited: 4, PerSecond: 5}); *got != want {
		t.Errorf("got %+v, want %+v", *got, want)
	}
}
