package lease

import (
	"fmt"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
)

func TestMoves_ABusyKindDisplacesOneWithASingleLease(t *testing.T) {
	table := moveTable{}
	to := func(host string) *move { return &move{target: policy.Target{Host: host}, tier: 1} }
	var live []*move
	for i := range maxMoves {
		live = append(live, table.add(to(fmt.Sprint("site", i))))
	}

	for range 50 {
		live = append(live, table.add(to("busy.example")))
	}
	if busy := table[to("busy.example").key()]; busy == nil || busy.count != 50 || len(table) != maxMoves {
		t.Errorf("the busy kind is %+v, among %d", busy, len(table))
	}

	for _, m := range live {
		table.remove(m)
	}
	if len(table) != 0 {
		t.Errorf("%d kinds are left without a lease", len(table))
	}
}
