package blocks_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
)

// fullTable is a table whose sites all have the same exit.
type fullTable struct {
	*blocks.Table
	now time.Time
}

var onlyExit = blocks.Exit{ID: "a", Group: "own", GroupSize: 1}

func (f fullTable) open(host string) *blocks.Site {
	return f.Open(blocks.Key{Site: host}, host, "team", f.now)
}

// visit serves two pages, because a host that serves only one is forgotten before the table is full.
func (f fullTable) visit(host string) {
	serve(f.open(host), onlyExit, f.now)
	serve(f.open(host), onlyExit, f.now)
}

func (f fullTable) refuse(host string) { refuse(f.open(host), onlyExit, f.now) }

func (f fullTable) pauseForAnHour(host string) {
	s, sign := f.open(host), site.Sign{Outcome: site.Limited, Name: "429", HasRetryAfter: true}
	_, effects := s.Judge(blocks.Rejection{Request: request(onlyExit, f.now), Sign: sign, RetryAfter: time.Hour}, f.now)
	for _, effect := range effects {
		if send, ok := effect.(blocks.SendControls); ok {
			s.Observe(blocks.ControlResult{
				Check: send.Check, Exit: onlyExit,
				Sign: sign, RetryAfter: time.Hour, Sent: f.now,
			}, f.now)
		}
	}
}

func TestTable_ForgetsUntroubledSitesFirstAndStatedEndsLast(t *testing.T) {
	for name, c := range map[string]struct {
		others func(fullTable, string)
		// after is how long after the first sites the others are crawled.
		after time.Duration
		kept  map[string]bool
	}{
		"healthy hosts": {
			fullTable.visit, 0,
			map[string]bool{"paused": true, "refusing": true, "healthy": false, "busy": true},
		},
		"refusing hosts": {
			fullTable.refuse, 0,
			map[string]bool{"paused": true, "refusing": false, "healthy": false, "busy": true},
		},
		"the end has passed": {fullTable.refuse, 61 * time.Minute, map[string]bool{"paused": false, "busy": true}},
		"only stated ends":   {fullTable.pauseForAnHour, 0, map[string]bool{"paused": false, "busy": true}},
	} {
		t.Run(name, func(t *testing.T) {
			f := fullTable{blocks.NewTable(anyPage), time.Now()}
			f.pauseForAnHour("paused")
			f.refuse("refusing")
			f.visit("healthy")
			f.visit("busy")

			f.now = f.now.Add(c.after)
			const others = 8500
			for n := range others {
				c.others(f, fmt.Sprint(n))
				if n%100 == 0 && f.Get(blocks.Key{Site: "busy"}) != nil {
					f.visit("busy")
				}
			}

			for host, want := range c.kept {
				if kept := f.Get(blocks.Key{Site: host}) != nil; kept != want {
					t.Errorf("%s: kept is %t", host, kept)
				}
			}
			gone, counted := int64(others+4), f.Evictions()
			for range f.All() {
				gone--
			}
			if counted.Untroubled+counted.Troubled+counted.StatedEnd != gone ||
				(counted.StatedEnd > 0) != (name == "only stated ends") {
				t.Errorf("%d sites are gone, and the counts are %+v", gone, counted)
			}
		})
	}
}
