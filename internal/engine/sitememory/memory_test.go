package sitememory_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/sitememory"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/store"
)

var now = time.Date(2030, 1, 2, 3, 0, 0, 0, time.UTC)

func refuse(m *sitememory.Memory, principal, host string, exit int) {
	m.Treat(&gatewayapi.Treatment{
		Namespace: "ns", Site: host, Principal: principal,
		Host: host, Name: fmt.Sprint("ns/", exit), ID: fmt.Sprint(exit), Refused: true,
	}, now)
}

func loaded(entries ...store.Entry) *sitememory.Memory {
	m := &sitememory.Memory{}
	m.Restore(entries)
	m.Loaded()
	return m
}

func TestBroadCrawl_IsBoundedAndDisplacesNoOtherPrincipal(t *testing.T) {
	m := loaded()
	refuse(m, "small", "shop.example", 1)
	for n := range 30_000 {
		refuse(m, "broad", fmt.Sprint(n, ".example"), 1)
	}
	for n := range 1500 {
		refuse(m, "broad", "long-list.example", n)
	}

	stored := slices.DeleteFunc(m.Changes(false, now), func(e store.Entry) bool { return e.Value == nil })
	size, longest := len(stored), 0
	for _, site := range loaded(stored...).Sites("", time.Time{}) {
		size += len(site.Refused)
		longest = max(longest, len(site.Refused))
	}
	if other := m.Sites("small", time.Time{}); size > 20_000 || longest != 1000 || len(other) != 1 {
		t.Errorf("got %d sites and refusals, %d refusals of one site, and %v for the other principal", size, longest, other)
	}
}

func TestRestore_SkipsWhatMakesNoSense(t *testing.T) {
	m := loaded()
	refuse(m, "default", "shop.example", 1)
	good := m.Changes(true, now)[0]

	got := loaded(good, store.Entry{Key: "site/ns/default/cut.example", Value: good.Value[:20]},
		store.Entry{Key: "site/ns/default/other.example", Value: good.Value}, store.Entry{Key: "site/", Value: []byte("null")})

	if sites := got.ForGateways().Sites; len(sites) != 1 || sites[0].Site != "shop.example" {
		t.Errorf("got %+v", sites)
	}
}

func TestExpire_DropsWhatIsAWeekOldOrAWeekAhead(t *testing.T) {
	const day = 24 * time.Hour
	for later, want := range map[time.Duration]int{6 * day: 1, 7 * day: 0, -day: 1, -8 * day: 0} {
		m := loaded()
		refuse(m, "default", "shop.example", 1)
		m.SetRate(gatewayapi.Crawl{Site: "shop.example"}, "shop.example", &gatewayapi.LearnedRate{PerExit: 1}, now)

		m.Expire(now.Add(later))

		if got := len(m.ForGateways().Sites); got != 2*want {
			t.Errorf("%v later, %d crawls are remembered, want %d", later, got, 2*want)
		}
	}
}
