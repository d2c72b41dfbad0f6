package blocks_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/rules"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/ownership"
)

// story plays the gateway's part between a Site and a mock site, on a fake clock. The test chooses
// the exit of each try. The story sends the control requests that the Site asks for, and collects
// the effects.
//
//	s, a := newStory(t), pool(2)[0]
//	s.warmUp(a)
//	s.reply(status403, through(a))
//	s.wantVerdict(s.get(a, "/item"), blocks.Paused)
//	s.wait(time.Minute)
//	wantEffects[blocks.Ban](s, 1)
type story struct {
	t     *testing.T
	table *blocks.Table
	site  *blocks.Site
	now   time.Time

	// latency is how long each response takes.
	latency time.Duration
	// defaults apply to every request, before its own options.
	defaults []option
	// holdsControls keeps control requests under way until sendControls or wait is called.
	holdsControls bool
	// isIdle says that no request waits for the site, so that the tests with Step.IfWanted are skipped.
	isIdle bool
	// mayBuy is as in blocks.Sending.
	mayBuy bool
	// unfit has the paths that package ownership no longer allows as controls.
	unfit map[string]bool

	// controls and effects have what has happened since the last call of forget.
	controls []visit
	effects  []blocks.Effect

	rules  []rule
	checks []*blocks.Check
	exits  []blocks.Exit
	paths  int
}

var (
	storyStart = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	storyKey   = blocks.Key{Namespace: "crawl", Site: "shop.test"}
)

const storyCooldown = 30 * time.Minute

func newStory(t *testing.T, defaults ...option) *story {
	s := &story{t: t, now: storyStart, latency: 10 * time.Millisecond, defaults: defaults, unfit: map[string]bool{}}
	s.table = blocks.NewTable(func(_, _, path string) bool { return !s.unfit[path] })
	s.site = s.table.Open(storyKey, "shop.test", "team", s.now)
	return s
}

// tell runs a story as a subtest.
func tell(t *testing.T, name string, run func(s *story), defaults ...option) {
	t.Run(name, func(t *testing.T) { run(newStory(t, defaults...)) })
}

// exitA, exitB and exitC are the members of a small pool.
var exitA, exitB, exitC = pool(3)[0], pool(3)[1], pool(3)[2]

// pool returns the members of a pool, which a ban replaces.
func pool(n int) []blocks.Exit { return members("pool", n, true) }

// list returns the entries of a proxy list, which nothing replaces.
func list(n int) []blocks.Exit { return members("list", n, false) }

func members(group string, n int, replaceable bool) (all []blocks.Exit) {
	for i := range n {
		id := fmt.Sprint(group, "-", i)
		all = append(all, blocks.Exit{
			ID: id, Name: id, Group: group, GroupSize: n, Joined: storyStart, Replaceable: replaceable,
		})
	}
	return all
}

// vendorIDs returns IDs of a rotating vendor.
func vendorIDs(n int) (all []blocks.Exit) {
	for i := range n {
		all = append(all, blocks.Exit{
			ID: fmt.Sprint("id-", i), Name: "vendor", Vendor: "vendor", Group: "vendor", Rotating: true,
		})
	}
	return all
}

// The responses of the mock site.
var (
	okPage     = site.Summary{Grade: site.Served}
	okFile     = site.Summary{Grade: site.Served, Static: true}
	status404  = site.Summary{Grade: site.Answered}
	status403  = site.Summary{Outcome: site.Refused, Name: "403"}
	status429  = site.Summary{Outcome: site.Limited, Name: "429"}
	status500  = site.Summary{Outcome: site.Failed, Name: "500"}
	status502  = site.Summary{Outcome: site.Failed, Name: "502"}
	status503  = site.Summary{Outcome: site.Failed, Name: "503"}
	captcha    = site.Summary{Outcome: site.Refused, Name: "challenge", Final: true}
	noConnect  = site.Summary{Sign: site.NoConnection}
	connReset  = site.Summary{Sign: site.Reset}
	timedOut   = site.Summary{Sign: site.Timeout}
	proxyFails = site.Summary{
		Outcome: site.Unreachable, Name: "the control has not got as far as the site",
	}
)

// retryAfter returns the response with a stated end.
func retryAfter(response site.Summary, d time.Duration) site.Summary {
	response.HasRetryAfter = true
	response.RetryAfter = d
	return response
}

// visit is a request as the mock site sees it. Step is zero unless it is a control.
type visit struct {
	blocks.Step
	exit   blocks.Exit
	path   string
	login  uint64
	isHead bool
	at     time.Time
}

// A match selects visits. Those of one rule are asked in order, until one is false.
type match func(visit) bool

type rule struct {
	response site.Summary
	matches  []match
}

func through(exits ...blocks.Exit) match {
	return func(v visit) bool {
		return slices.ContainsFunc(exits, func(e blocks.Exit) bool { return e.ID == v.exit.ID })
	}
}

func under(prefix string) match {
	return func(v visit) bool { return strings.HasPrefix(v.path, prefix) }
}
func toFrontPage(v visit) bool { return v.path == "/" }
func toControls(v visit) bool  { return v.Kind != blocks.Stop }
func toClients(v visit) bool   { return v.Kind == blocks.Stop }
func toLogins(v visit) bool    { return v.login != 0 }
func pastCache(v visit) bool   { return v.Random }

// times matches the first n visits that get as far as it, so it comes last.
func times(n int) match {
	return func(visit) bool {
		n--
		return n >= 0
	}
}

// during matches the visits from now on for that long.
func (s *story) during(d time.Duration) match {
	end := s.now.Add(d)
	return func(v visit) bool { return v.at.Before(end) }
}

// reply makes the mock site give that response to the visits that all matches select. The latest
// rule wins, and without one a page is served.
func (s *story) reply(response site.Summary, matches ...match) {
	s.rules = append(s.rules, rule{response, matches})
}

func (s *story) responseTo(v visit) site.Summary {
	for _, r := range slices.Backward(s.rules) {
		if !slices.ContainsFunc(r.matches, func(m match) bool { return !m(v) }) {
			return r.response
		}
	}
	return okPage
}

// fetch is a client's request, which can have several tries.
type fetch struct {
	// Rejection has what each try tells the Site about the request.
	blocks.Rejection
	story *story
	// maxTries is that of the Site, from which Guesses follows as it does in package retry.
	maxTries  int
	mayBeTied bool
}

// An option changes a request, which is otherwise a GET without cookies.
type option func(*fetch)

func asPost(f *fetch)     { f.Use = ownership.NoRefetch }
func asHead(f *fetch)     { f.IsHead = true }
func lastTry(f *fetch)    { f.Last = true }
func bestEffort(f *fetch) { f.BestEffort = true }

// noGuess makes a rejection get a control at once, as on the last try that may be repeated.
func noGuess(f *fetch) { f.maxTries = 1 }

func inSession(f *fetch) {
	f.Use = ownership.WithoutLogin
	f.OwnExit = true
	f.KeepsExit = true
}

func withLogin(login uint64) option {
	return func(f *fetch) {
		f.Use = ownership.WithoutLogin
		f.Login = login
	}
}

func byPrincipal(name string) option { return func(f *fetch) { f.Origin.Principal = name } }
func controlPath(path string) option { return func(f *fetch) { f.Origin.ControlPath = path } }

// request returns a request that has had no try. Without a path, it is for a new page.
func (s *story) request(path string, options ...option) *fetch {
	if path == "" {
		s.paths++
		path = fmt.Sprint("/page/", s.paths)
	}

	f := &fetch{story: s, maxTries: 3}
	f.Path = path
	f.Use = ownership.AsSent
	f.Origin = blocks.Origin{
		Site:      storyKey,
		Principal: "team", Address: "shop.test:443", Host: "shop.test",
	}

	for _, o := range slices.Concat(s.defaults, options) {
		o(f)
	}
	return f
}

// get is the first try of a new request.
func (s *story) get(e blocks.Exit, path string, options ...option) *blocks.RejectedTry {
	return s.request(path, options...).try(e)
}

// warmUp requests a new page through each exit.
func (s *story) warmUp(exits ...blocks.Exit) {
	for _, e := range exits {
		s.get(e, "")
	}
}

// crawl requests n new pages, one in each interval, through those of the exits in turn that are
// open. No page gets a second try.
func (s *story) crawl(n int, interval time.Duration, exits ...blocks.Exit) {
	for i := range n {
		if e := exits[i%len(exits)]; s.standing(e).Access == blocks.Open {
			s.get(e, "")
		}
		s.wait(interval)
	}
}

// try sends the request through e, whatever its standing. It returns nil if the response is normal.
func (f *fetch) try(e blocks.Exit) *blocks.RejectedTry {
	arrive := f.send(e)
	f.story.now = f.story.now.Add(f.story.latency)
	return arrive()
}

// send begins a try. The site responds at once, but the response is under way until arrive is called.
func (f *fetch) send(e blocks.Exit) (arrive func() *blocks.RejectedTry) {
	s, r := f.story, f.Rejection
	r.Exit = e
	r.Origin.Group = e.Group
	r.Sent = s.now
	r.Guesses = f.guesses()
	if !slices.ContainsFunc(s.exits, func(known blocks.Exit) bool { return known.ID == e.ID }) {
		s.exits = append(s.exits, e)
	}

	isTrial := s.announce(e)
	response := s.responseTo(visit{exit: e, path: r.Path, login: r.Login, isHead: r.IsHead, at: s.now})
	return func() *blocks.RejectedTry {
		s.site = s.table.Open(storyKey, "shop.test", r.Origin.Principal, s.now)
		c := f.record(r, response)
		if isTrial {
			s.observe(blocks.TrialOver{Exit: e})
		}
		if !s.holdsControls {
			s.sendControls()
		}
		return c
	}
}

func (f *fetch) guesses() int {
	if f.Last {
		return 1
	}

	spent := 0
	for _, c := range f.Earlier {
		if c.Verdict >= blocks.Forbidden {
			spent++
		}
	}
	return f.maxTries - spent - 1
}

func (f *fetch) record(r blocks.Rejection, response site.Summary) *blocks.RejectedTry {
	s := f.story
	if response.Outcome == site.Normal {
		served := blocks.Served{
			Request: r.Request, Grade: response.Grade, Static: response.Static,
			Large: response.Large, Has: response.Has, MayBeTied: f.mayBeTied,
		}
		s.carryOut(s.site.ObserveServed(&served, s.now))
		return nil
	}

	r.Sign = response.Sign
	r.RetryAfter = response.RetryAfter
	c, effects := s.site.Judge(r, s.now)
	f.Earlier = append(slices.Clip(f.Earlier), c)
	s.carryOut(effects)
	return c
}

// giveBack ends the request with its last rejection.
func (f *fetch) giveBack() { f.story.observe(blocks.GaveUp{Rejections: f.Earlier}) }

// failThrough tries the request through each exit, and then gives it back. It returns the last
// rejection.
func (f *fetch) failThrough(exits ...blocks.Exit) (last *blocks.RejectedTry) {
	f.story.t.Helper()
	for _, e := range exits {
		if last = f.try(e); last == nil {
			f.story.t.Fatalf("%s was served through %s", f.Path, e.ID)
		}
	}
	f.giveBack()
	return last
}

// The facts that gateways tell each other.
const (
	factLimit    = "limit"
	factEnds     = "ends_by_itself"
	factTrueEnds = "true_ends"
	factChance   = "chance"
	factBadURLs  = "bad_url"
)

// knows lets the Site know what the sign of a response has meant at another gateway, which is
// shorter than the story of finding out.
func (s *story) knows(response site.Summary, meanings ...string) {
	for _, meaning := range meanings {
		s.observe(blocks.SharedFacts{
			Principal: "team", Facts: []gatewayapi.SiteFact{{Sign: response.Sign, Meaning: meaning}},
		})
	}
}

// meet is the first try of a new request that gets that response. Its controls are not affected.
func (s *story) meet(response site.Summary, e blocks.Exit, options ...option) *blocks.RejectedTry {
	return s.request("", options...).meet(response, e)
}

// meet is a try that gets that response.
func (f *fetch) meet(response site.Summary, e blocks.Exit) *blocks.RejectedTry {
	f.story.reply(response, times(1))
	return f.try(e)
}

// banThrough has the site ban e with that response, while it serves the other exit for twenty seconds.
func (s *story) banThrough(response site.Summary, e, other blocks.Exit) {
	s.t.Helper()
	s.warmUp(e, other)
	s.reply(response, through(e))
	s.get(e, "", noGuess)
	s.crawl(40, time.Second/2, e, other)
	s.wantAccess(e, blocks.Excluded)
	s.forget()
}

// announce tells the Site about a test or a trial through e.
func (s *story) announce(e blocks.Exit) (isTrial bool) {
	standing := s.standing(e)
	if standing.Test || standing.Trial {
		s.observe(blocks.Sending{Exit: e, MayBuy: s.mayBuy})
	}
	return standing.Trial
}

func (s *story) observe(event blocks.Event) { s.carryOut(s.site.Observe(event, s.now)) }

func (s *story) carryOut(effects []blocks.Effect) {
	s.effects = append(s.effects, effects...)
	for _, effect := range effects {
		switch e := effect.(type) {
		case blocks.SendControls:
			if !slices.Contains(s.checks, e.Check) {
				s.checks = append(s.checks, e.Check)
			}
		case blocks.Ban:
			s.observe(blocks.Exclusion{ID: e.Exit.ID, Until: s.now.Add(storyCooldown)})
		}
	}
}

// sendControls sends the control requests that are due.
func (s *story) sendControls() { s.wait(0) }

// wait lets the time pass, and sends the control requests that become due.
func (s *story) wait(d time.Duration) {
	end := s.now.Add(d)
	for range 10_000 {
		check, step := s.nextControl()
		if check == nil || step.At.After(end) && step.At.After(s.now) {
			s.advanceTo(end)
			return
		}
		s.advanceTo(step.At)
		s.sendControl(check, s.site.NextStep(check, s.now))
	}
	s.t.Fatal("the control requests do not end")
}

func (s *story) advanceTo(then time.Time) {
	if then.After(s.now) {
		s.now = then
	}
}

func (s *story) nextControl() (next *blocks.Check, step blocks.Step) {
	s.checks = slices.DeleteFunc(s.checks, func(check *blocks.Check) bool {
		return s.site.NextStep(check, s.now).Kind == blocks.Stop
	})
	for _, check := range s.checks {
		if candidate := s.site.NextStep(check, s.now); next == nil || candidate.At.Before(step.At) {
			next, step = check, candidate
		}
	}
	return next, step
}

func (s *story) sendControl(check *blocks.Check, step blocks.Step) {
	e := check.Exit
	other := slices.IndexFunc(s.exits, func(o blocks.Exit) bool {
		return o.ID != e.ID && s.standing(o) == blocks.Availability{}
	})
	switch {
	case step.IfWanted && s.isIdle:
		s.observe(blocks.TestSkipped{Check: check, Later: true})
		return
	case step.Elsewhere && other >= 0:
		e = s.exits[other]
		step = check.ThroughOtherExit(step)
	case step.Kind == blocks.Test:
		s.observe(blocks.Sending{Exit: e})
	}

	v := visit{Step: step, exit: e, path: step.Path, at: s.now}
	s.controls = append(s.controls, v)
	result := blocks.ControlResult{Check: check, Exit: e, Summary: s.responseTo(v), Sent: s.now}
	if result.Sign == proxyFails.Sign {
		result.Sent = time.Time{}
	}
	s.now = s.now.Add(s.latency)
	s.observe(result)
}

// forget drops the controls and effects so far, so that the assertions are about what follows.
func (s *story) forget() {
	s.controls = nil
	s.effects = nil
}

func (s *story) standing(e blocks.Exit) blocks.Availability { return s.site.Availability(e, s.now) }

func (s *story) report() (r gatewayapi.Report) {
	s.table.Report(&r, false, s.now)
	return r
}

// finding returns the finding with that conclusion, or nil.
func (s *story) finding(c gatewayapi.Conclusion) *gatewayapi.Finding {
	for _, f := range s.report().Findings {
		if f.Conclusion == c {
			return &f
		}
	}
	return nil
}

func effectsOf[E blocks.Effect](s *story) (all []E) {
	for _, effect := range s.effects {
		if e, ok := effect.(E); ok {
			all = append(all, e)
		}
	}
	return all
}

func wantEffects[E blocks.Effect](s *story, n int) []E {
	s.t.Helper()
	all := effectsOf[E](s)
	if len(all) != n {
		s.t.Fatalf("after %v, there are %d effects %T, want %d: %+v", s.now.Sub(storyStart), len(all), *new(E), n, all)
	}
	return all
}

var (
	accessNames = []string{"Open", "AwaitsControl", "AwaitsTest", "Excluded", "GroupBlocked"}
)

func (s *story) wantVerdict(c *blocks.RejectedTry, want blocks.Verdict) {
	s.t.Helper()
	if c == nil {
		s.t.Fatalf("the request was served, want the verdict %s", want)
	}
	if want != blocks.Undecided && !slices.Contains(rules.Names(), c.Rule) {
		s.t.Errorf("the verdict %s has come from %q, which is no rule", c.Verdict, c.Rule)
	}
	if c.Verdict != want {
		s.t.Errorf("%s through %s has the verdict %s, want %s", c.Path, c.Exit.ID, c.Verdict, want)
	}
}

func (s *story) wantAccess(e blocks.Exit, want blocks.Access) {
	s.t.Helper()
	if got := s.standing(e).Access; got != want {
		s.t.Errorf("after %v, %s has the access %s, want %s",
			s.now.Sub(storyStart), e.ID, accessNames[got], accessNames[want])
	}
}

// wantControls compares the paths of the control requests. One with a random parameter ends in "?_"
// or "&_".
func (s *story) wantControls(want ...string) {
	s.t.Helper()
	var got []string
	for _, v := range s.controls {
		switch {
		case !v.Random:
			got = append(got, v.path)
		case strings.Contains(v.path, "?"):
			got = append(got, v.path+"&_")
		default:
			got = append(got, v.path+"?_")
		}
	}

	if !slices.Equal(got, want) {
		s.t.Errorf("the control requests are %q, want %q", got, want)
	}
}

func wantEqual[T comparable](s *story, what string, got, want T) {
	s.t.Helper()
	if got != want {
		s.t.Errorf("after %v, %s: %+v, want %+v", s.now.Sub(storyStart), what, got, want)
	}
}
