package audit_test

import (
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/test/audit"
)

func TestAhead_UnusedConnectionsAreBoundedAtEveryMoment(t *testing.T) {
	ask := func(l *audit.Log, requests int) {
		for range requests {
			l.Ask(audit.Request{Host: "shop.test", Principal: "team"})
		}
	}
	open := func(l *audit.Log) (release func()) { return l.OpensAhead("team", "shop.test") }

	for name, c := range map[string]struct {
		crawl    func(*audit.Log)
		isBreach bool
	}{
		"one for twenty requests":         {func(l *audit.Log) { ask(l, 40); open(l); open(l) }, false},
		"a used one is replaced":          {func(l *audit.Log) { ask(l, 20); open(l)(); open(l) }, false},
		"one too many":                    {func(l *audit.Log) { ask(l, 39); open(l); open(l) }, true},
		"later requests excuse nothing":   {func(l *audit.Log) { ask(l, 19); open(l)(); ask(l, 100) }, true},
		"another principal has not asked": {func(l *audit.Log) { ask(l, 20); l.OpensAhead("other", "shop.test") }, true},
		"another host was not asked":      {func(l *audit.Log) { ask(l, 20); l.OpensAhead("team", "other.test") }, true},
	} {
		l := &audit.Log{}
		c.crawl(l)
		if err := l.CheckVisits(audit.Terms{}); (err != nil) != c.isBreach {
			t.Errorf("%s: the result is %v", name, err)
		}
	}
}
