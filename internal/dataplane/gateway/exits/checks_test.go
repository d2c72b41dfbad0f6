package exits_test

import (
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/rules"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/ownership"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/quality"
)

func (g *gateway) firstControl() exits.ControlRequest {
	g.Helper()
	controls := g.sentControls()
	if len(controls) == 0 {
		g.Fatal("no control request has been sent")
	}
	return controls[0]
}

func (g *gateway) controlsThrough(name string) (n int) {
	for _, control := range g.sentControls() {
		if shortName(control.Try) == name {
			n++
		}
	}
	return n
}

func TestControl_AsksOnlyForTheHeadOfALargePageThatIsPaidFor(t *testing.T) {
	needsGET := forbidden
	needsGET.NeedsGET = true
	for name, c := range map[string]struct {
		proxy     trait
		large     bool
		rejection site.Summary
		want      bool
	}{
		"a price per GB":             {pricedPerGB, true, forbidden, true},
		"a vendor":                   {vendor, true, forbidden, true},
		"a free proxy":               {ownGroup, true, forbidden, false},
		"a small page":               {pricedPerGB, false, forbidden, false},
		"a sign that needs the body": {pricedPerGB, true, needsGET, false},
	} {
		story(t, name, func(g *gateway) {
			g.set("a", c.proxy)
			g.page().gets("a").receives(site.Summary{Grade: site.Served, Large: c.large}).ends(exits.Conclusion{})
			g.page().gets("a").isRejected(c.rejection)
			expect(g, "Costly", g.firstControl().Costly, c.want)
		})
	}
}

func TestControl_IsCut(t *testing.T) {
	for name, c := range map[string]struct {
		before, after func(*gateway)
		cut           bool
	}{
		"not without a reason":               {after: func(g *gateway) { g.denyHost("other.test") }},
		"if its Budget is spent":             {before: (*gateway).spendBudget, cut: true},
		"if the gateway has stopped":         {before: func(g *gateway) { g.exits.CutAll() }, cut: true},
		"if its try was cut":                 {before: func(g *gateway) { g.denyHost(shop) }, cut: true},
		"once the gateway begins to stop":    {after: func(g *gateway) { g.exits.CutChecks() }, cut: true},
		"once its host is no longer allowed": {after: func(g *gateway) { g.denyHost(shop) }, cut: true},
	} {
		story(t, name, func(g *gateway) {
			g.set("a", budgeted)
			g.setBudget(budget.Bytes, 1000)
			g.serves("a")
			r := g.page().gets("a")
			if c.before != nil {
				c.before(g)
			}

			r.isRejected(forbidden)
			if c.after != nil {
				c.after(g)
			}
			controls := g.sentControls()
			expect(g, "cut", len(controls) == 0 || controls[0].Try.WasCut(), c.cut)
		})
	}

	story(t, "but no client's try when the gateway begins to stop", func(g *gateway) {
		g.set("a")
		try := g.page().gets("a").try
		g.exits.CutChecks()
		expect(g, "cut", try.WasCut(), false)
	})
}

func TestSilentTry_IsCutOnlyIfAControlFailsToo(t *testing.T) {
	for name, c := range map[string]struct {
		control  exits.ControlResult
		responds bool
		cut      bool
		// silenced says that the try counts as a timeout of the site.
		silenced bool
	}{
		"a slow page": {control: exits.ControlResult{Summary: page, Conclusive: true}},
		"a firewall": {
			control: exits.ControlResult{Summary: timeout, Conclusive: true}, cut: true, silenced: true,
		},
		"a proxy that never responds":      {control: exits.ControlResult{}, cut: true, silenced: true},
		"a proxy that takes no connection": {control: exits.ControlResult{ProxyIsDown: true}, cut: true},
		"a response during the control": {
			control: exits.ControlResult{Summary: timeout, Conclusive: true}, responds: true,
		},
	} {
		story(t, name, func(g *gateway) {
			g.set("a")
			g.serves("a")
			g.setControlResult("a", c.control)
			try := g.page().gets("a").try
			g.carryOut(try.Overdue())
			if c.responds {
				try.Received()
			}

			g.pass(controlTime)
			expect(g, "cut", try.WasCut(), c.cut)
			expect(g, "silenced", try.WasSilenced(), c.silenced)
			expect(g, "has lost its proxy", try.HasLostProxy(), c.control.ProxyIsDown)
		})
	}
}

// A firewall that drops the packets of one exit would go unnoticed if second tries always won.
func TestExit_ThatKeepsLosingToSecondTriesIsChecked(t *testing.T) {
	served := func(g *gateway) { g.serves("a") }
	for name, c := range map[string]struct {
		before  func(*gateway)
		kind    option
		checked bool
	}{
		"at a site that works":             {served, plain, true},
		"not at one that has never worked": {func(*gateway) {}, plain, false},
		"not for an advertiser":            {served, bestEffort, false},
		"not under maxTries 1": {
			func(g *gateway) { g.setSite(site.Spec{MaxTries: 1}); served(g) }, plain, false,
		},
	} {
		story(t, name, func(g *gateway) {
			g.set("a")
			c.before(g)
			checks := 0
			for i := 0; i < 10 && checks == 0; i++ {
				r := g.page(c.kind).gets("a")
				r.try.Cut()
				checks = len(r.reports(exits.Outcome{Kind: exits.Lost, Step: quality.Waiting}).findings.Checks)
			}

			expect(g, "checked", checks > 0, c.checked)
			if checks > 0 {
				expect(g, "the control is cut like the try", g.firstControl().Try.WasCut(), false)
			}
		})
	}
}

func TestVerdict_OnARefusalThroughANewGroupWaitsForTheOtherTries(t *testing.T) {
	serveSoon := func(g *gateway, r *request) {
		g.after(3*time.Second, func() {
			r.try.Report(&exits.Outcome{Kind: exits.Inspected, Summary: &page})
			r.try.End(exits.Conclusion{})
		})
	}
	story(t, "because the site may limit connections", func(g *gateway) {
		g.set("a")
		serveSoon(g, g.page().gets("a"))
		explanation, _, waited := g.page().gets("a").isRejected(forbidden).verdict()
		expect(g, "the basis", explanation.Basis, rules.ConcurrentPage)
		expect(g, "the wait", waited, 3*time.Second)
	})

	for name, c := range map[string]struct {
		other func(*gateway)
		want  time.Duration
	}{
		"for at most its patience": {func(g *gateway) { g.page(via("a")).gets("a") }, 5 * time.Second},
		"not for a tunnel":         {func(g *gateway) { g.tunnel(via("a")).gets("a") }, controlTime},
		"not for another host":     {func(g *gateway) { g.page(via("a"), at("other.test")).gets("a") }, controlTime},
		"not for another exit":     {func(g *gateway) { g.load("a", 1); g.page(via("b")).gets("b") }, controlTime},
		"not if the group works": {
			func(g *gateway) { g.serves("a"); g.controlsGet("a", page); g.page(via("a")).gets("a") },
			controlTime,
		},
	} {
		story(t, name, func(g *gateway) {
			g.set("a b")
			g.controlsGet("a", forbidden)
			c.other(g)
			explanation, _, waited := g.suspects("a").verdict()
			expect(g, "the wait", waited, c.want)
			expect(g, "the basis", explanation.Basis, rules.OwnRejection)
		})
	}
}

func TestVerdict_IsNotAwaitedWhileItsControlIsQueued(t *testing.T) {
	const turn = 8 * time.Second
	nothing := func(*gateway, *request) {}
	for name, c := range map[string]struct {
		kind   option
		before func(*gateway, *request)
		want   time.Duration
	}{
		"if another exit is idle": {plain, nothing, time.Second},
		"but if that is busy":     {plain, func(g *gateway, _ *request) { g.load("b", 1) }, turn + controlTime},
		"or there is none":        {plain, func(g *gateway, _ *request) { g.remove("b") }, turn + controlTime},
		"or in cooldown":          {plain, func(g *gateway, _ *request) { g.ban("b") }, turn + controlTime},
		"or for a session":        {inSession, nothing, turn + controlTime},
	} {
		story(t, name, func(g *gateway) {
			g.set("a")
			g.operatorLeases("a")
			g.serves("a")
			g.setSite(ratePerExit(int64(turn.Seconds())))
			r := g.page(c.kind).gets("a")
			g.set("b")
			c.before(g, r)
			_, _, waited := r.isRejected(forbidden).verdict()
			expect(g, "the wait", waited, c.want)
		})
	}

	story(t, "or is late, even if the other exit is busy", func(g *gateway) {
		g.set("a b")
		g.serves("a")
		g.load("b", 1)
		r := g.page().gets("a")
		r.try.End(exits.Conclusion{Suspect: &blocks.Rejection{Sign: forbidden.Sign}}) // the control never returns
		explanation, _, waited := r.verdict()
		expect(g, "the wait", waited, 30*time.Second)
		expect(g, "the basis", explanation.Basis, rules.IdleExit)
	})
}

func TestVerdict(t *testing.T) {
	story(t, "is given up when the client leaves", func(g *gateway) {
		g.set("a")
		r := g.suspects("a")
		g.after(time.Second, func() { r.left.Store(true) })
		explanation, _, waited := r.verdict()
		expect(g, "the verdict", explanation.Verdict, blocks.Undecided)
		expect(g, "the wait", waited, time.Second)
	})

	story(t, "is given up at the deadline", func(g *gateway) {
		g.set("a")
		r := g.suspects("a")
		explanation, _ := r.try.AwaitVerdict(g.Context(), time.Now().Add(time.Second))
		expect(g, "the verdict", explanation.Verdict, blocks.Undecided)
		expect(g, "its rule", explanation.Rule, "WhileWaiting/wait-is-over")
	})

	story(t, "is that of its control, although another exit is idle", func(g *gateway) {
		g.set("a b")
		g.serves("a b")
		explanation, assessment, waited := g.page().gets("a").isRejected(forbidden).verdict()
		expect(g, "the verdict", explanation.Verdict, blocks.Forbidden)
		expect(g, "the unexplained rejections", assessment.Unexplained, 1)
		expect(g, "the wait", waited, controlTime)
	})

	story(t, "needs no control if the exit has been banned meanwhile", func(g *gateway) {
		g.set("a")
		r := g.page().gets("a")
		g.ban("a")
		explanation, assessment, _ := r.isRejected(forbidden).verdict()
		expect(g, "the verdict", explanation.Verdict, blocks.ExitRefused)
		expect(g, "the unexplained rejections", assessment.Unexplained, 0)
	})

	story(t, "or if its ID has been given up", func(g *gateway) {
		g.set("v", vendor)
		g.operatorLeases("v")
		r := g.page(inSession).gets("v")
		g.page(inSession).gets("v").fails(exits.BlameID)
		explanation, _, _ := r.isRejected(forbidden).verdict()
		expect(g, "the verdict", explanation.Verdict, blocks.ExitRefused)
	})

	for name, c := range map[string]struct {
		served    bool
		rejection site.Summary
		controls  int
	}{
		"costs a new tier no control for a URL that a lower tier has found forbidden": {false, forbidden, 0},
		"unless the tier has worked": {true, forbidden, 1},
		"or shows something else":    {false, retryAfter(time.Minute), 1},
	} {
		story(t, name, func(g *gateway) {
			g.set("dear", tier(1))
			if c.served {
				g.serves("dear")
			}
			g.page().needs(func(n *exits.Need) { n.Tiers.Extra = policy.Only(1) }).gets("dear").isRejected(c.rejection)
			expect(g, "the controls", len(g.sentControls()), c.controls)
		})
	}
}

// bans has the shop ban a proxy that has worked, and lets the operator put it in cooldown.
func (g *gateway) bans(name string) {
	g.Helper()
	g.controlsGet(name, challenge)
	g.page(via(name)).gets(name).isRejected(challenge)
	g.pass(3 * controlTime)
	if len(g.report().Bans) == 0 {
		g.Fatalf("%s has not been banned", name)
	}
	g.ban(name)
}

// keepWaiting has a request for the shop wait for a proxy that does not exist.
func (g *gateway) keepWaiting() {
	r := g.page(via("none"), func(q *exits.Query) { q.Page.Deadline = time.Now().Add(time.Hour) })
	g.running.Go(func() { r.acquire() })
}

func TestBannedExit_HasItsTestCutWhenTheGatewayBeginsToStop(t *testing.T) {
	story(t, "like any control", func(g *gateway) {
		g.set("a b")
		g.serves("a b")
		g.bans("a")
		g.keepWaiting()
		before := len(g.sentControls())
		for i := 0; i < 60 && len(g.sentControls()) == before; i++ {
			g.pass(time.Second)
		}

		g.exits.CutChecks()
		expect(g, "cut", g.sentControls()[before].Try.WasCut(), true)
	})
}

func TestBannedExit_IsTested(t *testing.T) {
	for name, c := range map[string]struct {
		spec      site.Spec
		meanwhile func(*gateway)
		tested    bool
	}{
		"while requests wait": {meanwhile: (*gateway).keepWaiting, tested: true},
		"also under a Site":   {spec: site.Spec{Streaming: true}, meanwhile: (*gateway).keepWaiting, tested: true},
		"not once its cooldown has ended": {meanwhile: func(g *gateway) {
			g.keepWaiting()
			g.apply(gatewayapi.Update{Cooldowns: []gatewayapi.Cooldown{{Owner: "a", Target: shop}}})
		}},
		"not while nobody needs it":         {meanwhile: func(*gateway) {}},
		"not if the Site sets the cooldown": {spec: site.Spec{CooldownSeconds: 600}, meanwhile: (*gateway).keepWaiting},
		"not through a new instance":        {meanwhile: func(g *gateway) { g.keepWaiting(); g.set("a", replaced) }},
	} {
		story(t, name, func(g *gateway) {
			g.set("a b")
			g.setSite(c.spec)
			g.serves("a b")
			g.bans("a")
			before := g.controlsThrough("a")
			c.meanwhile(g)
			g.pass(time.Minute)
			expect(g, "tested", g.controlsThrough("a") > before, c.tested)
		})
	}
}

func TestControl_ThatFailsThroughAFlakyProxyIsRepeated(t *testing.T) {
	for name, c := range map[string]struct {
		result exits.ControlResult
		want   bool
	}{
		"if it cannot connect": {
			exits.ControlResult{Sign: site.NoConnection, Conclusive: true},
			true,
		},
		"not if it gets a page":      {exits.ControlResult{Summary: page, Conclusive: true}, false},
		"not if it has been cut off": {exits.ControlResult{Sign: site.NoConnection}, false},
	} {
		story(t, name, func(g *gateway) {
			g.set("a")
			g.makeFlaky("a")
			g.setControlResult("a", c.result)
			g.suspects("a")
			g.pass(controlTime)
			expect(g, "repeated", len(g.sentControls()) > 1, c.want)
		})
	}
}

// makeFlaky lets a few connections through a proxy fail, each of which works when it is tried again.
func (g *gateway) makeFlaky(name string) {
	for range 3 {
		g.serves(name)
		r := g.page().gets(name).reports(exits.Outcome{
			Kind: exits.Failed, MayBeChance: true,
		}).ends(exits.Conclusion{Blame: exits.BlameChance})
		r.gets(name).isServed()
	}
}

// A crawl of URLs that must not be fetched again has no control, so a request must notice when
// others have shown its earlier exit to be the cause.
func TestVerdict_WithoutAControlBlamesAnEarlierExitThatHasBeenBanned(t *testing.T) {
	once := func(q *exits.Query) { q.Page.Use = ownership.NoRefetch }
	for name, c := range map[string]struct {
		kind   option
		banned bool
		want   rules.Basis
	}{
		"if it has":              {once, true, rules.EarlierExit},
		"not if it has not":      {once, false, rules.OwnRejection},
		"not if a control works": {plain, true, rules.OwnRejection},
	} {
		story(t, name, func(g *gateway) {
			g.set("a b")
			g.page(c.kind, via("a")).gets("a").isServed()
			g.page(c.kind, via("b")).gets("b").isServed()
			r := g.page(c.kind).gets("a").unproven()
			if c.banned {
				g.ban("a")
			}
			explanation, _, _ := r.gets("b").isRejected(forbidden).verdict()
			expect(g, "the basis", explanation.Basis, c.want)
		})
	}
}
