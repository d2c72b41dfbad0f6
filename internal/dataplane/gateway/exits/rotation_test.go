package exits_test

import (
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/transport"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/quality"
)

// findRotation has the shop refuse one connection through a list's only entry, while it serves new ones.
func (g *gateway) findRotation(name string) {
	r := g.page(via(name)).gets(name).receives(forbidden)
	for _, check := range r.try.End(exits.Conclusion{Suspect: &blocks.Rejection{Sign: forbidden.Sign}}) {
		for control := check.Next(g.Context()); control != nil; control = check.Next(g.Context()) {
			control.Try.TakeTurn(g.Context())
			result := exits.ControlResult{Summary: page, Conclusive: true, Reused: true}
			if control.Connection == quality.RejectedConnection {
				result.Summary = forbidden
			}
			check.Report(result)
		}
	}
}

func TestListEntry_ThatTurnsOutToRotate(t *testing.T) {
	entry := func(name string, events func(*gateway)) {
		story(t, name, func(g *gateway) {
			g.set("a", listed)
			g.operatorLeases("a")
			g.serves("a")
			events(g)
		})
	}
	entry("has an exit for each connection of a page, but none for a tunnel", func(g *gateway) {
		g.findRotation("a")
		expect(g, "a page has an ID", g.page().gets("a").try.ExitName() != "", true)
		expect(g, "a session's page has an ID", g.page(inSession).gets("a").try.ExitName() != "", true)
		expect(g, "a tunnel has an ID", g.tunnel().gets("a").try.ExitName() != "", false)
	})

	entry("is not blamed as a whole for a try that began earlier", func(g *gateway) {
		earlier := g.page().gets("a")
		g.findRotation("a")
		explanation, _, _ := earlier.isRejected(forbidden).verdict()
		expect(g, "the verdict", explanation.Verdict, blocks.ExitRefused)
		expect(g, "the controls", len(g.sentControls()), 0)
	})

	entry("keeps one stated rate for all of its connections", func(g *gateway) {
		g.findRotation("a")
		g.setSite(ratePerExit(3))
		g.page().gets("a")
		expect(g, "the next connection waits", g.page().acquire() > 0, true)
	})

	story(t, "is looked for only in lists", func(g *gateway) {
		g.set("member")
		g.set("entry", listed)
		expect(g, "the member's connection is kept",
			g.page(via("member")).gets("member").receives(forbidden).findings.Pool == transport.RejectedPool,
			false)
		expect(g, "the entry's connection is kept",
			g.page(via("entry")).gets("entry").receives(forbidden).findings.Pool == transport.RejectedPool,
			true)
	})
}
