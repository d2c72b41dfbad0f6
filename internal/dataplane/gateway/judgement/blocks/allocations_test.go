package blocks_test

import (
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
)

func TestANormalResponseAllocatesOnlyTheCopyOfANewControl(t *testing.T) {
	for name, c := range map[string]struct {
		options []option
		isRetry bool
		want    float64
	}{
		"a public page":                  {want: 1},
		"a POST":                         {options: []option{asPost}},
		"a login's page":                 {options: []option{withLogin(1)}},
		"a login's page, after an error": {options: []option{withLogin(1)}, isRetry: true},
	} {
		tell(t, name, func(s *story) {
			s.warmUp(exitA)
			f := s.request("")
			if c.isRetry {
				f.meet(status502, exitA)
				s.wait(s.latency)
			}

			page := blocks.Served{Request: f.Request, Grade: site.Served}
			page.Exit, page.Origin.Group, page.Sent = exitA, exitA.Group, s.now
			next := "/other"
			got := testing.AllocsPerRun(1000, func() {
				page.Path, next = next, page.Path
				s.site.ObserveServed(&page, s.now)
			})
			wantEqual(s, "allocations", got, c.want)
		}, c.options...)
	}
}
