package retry

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/failure"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/transport"
	"github.com/egress-proxies/egress-proxies-operator/internal/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/proxyspec"
	"github.com/egress-proxies/egress-proxies-operator/internal/site"
)

var start = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

const dialTimeout = 15 * time.Second

// event is an outcome, with what the loop adds after it: whether a withheld response has fitted in memory.
type event struct {
	Outcome
	tooLarge bool
}

func (e event) with(change func(*event)) event {
	change(&e)
	return e
}

func (e event) dearer() event { return e.with(func(e *event) { e.Rank.HasDearer = true }) }
func (e event) left() event   { return e.with(func(e *event) { e.ClientLeft = true }) }
func (e event) large() event  { return e.with(func(e *event) { e.tooLarge = true }) }
func (e event) after(d time.Duration) event {
	return e.with(func(e *event) { e.Now = start.Add(d) })
}

func fault(cause transport.Cause, progress transport.Progress) event {
	return event{Outcome: Outcome{Kind: Failed, Fault: transport.Fault{Cause: cause, Progress: progress}}}
}

func vendor(m proxyspec.Meaning) event {
	return fault(transport.Explained, transport.Connected).with(func(e *event) { e.Fault.Vendor = &proxyspec.VendorError{Meaning: m} })
}

func judged(v blocks.Verdict) event {
	return event{Outcome: Outcome{Kind: Judged, Judgement: blocks.Judgement{Verdict: v}}}
}

func limited(end time.Duration) event {
	return event{Outcome: Outcome{Kind: Rejected, Sign: site.Sign{Outcome: site.Limited, NamesEnd: end > 0}, RetryAfter: end}}
}

func (e event) strikes(n int) event { return e.with(func(e *event) { e.Strikes = n }) }

var (
	stepNames  = map[Step]string{Fail: "fail", Relay: "relay", Replay: "replay", Retry: "retry", LastResort: "last resort", AwaitVerdict: "verdict"}
	blameNames = map[exits.Blame]string{
		exits.BlameNobody: "nobody", exits.BlameSite: "site", exits.BlameUnclear: "unclear", exits.BlameSuspected: "suspected", exits.BlameProxy: "proxy",
		exits.BlameID: "ID", exits.BlameAllIDs: "all IDs", exits.BlameProhibition: "prohibition", exits.BlameChance: "chance", exits.BlameCertificate: "certificate",
	}
)

// play passes events to Decide as the loop does, and describes each action.
func play(r Request, maxTries int, events []event) string {
	r.Deadline = start.Add(time.Minute)
	r.DialTimeout = dialTimeout
	s := NewState(r)
	var steps []string
	for _, e := range events {
		s.attempt(start)
		e.MaxTries = maxTries
		e.Now = policy.Later(e.Now, start)
		var a Action
		s, a = Decide(s, e.Outcome)
		if e.Kind == Rejected && a.Step != Relay {
			s.withheld(!e.tooLarge)
		}
		words := stepNames[a.Step]
		add := func(applies bool, text ...any) {
			if applies {
				words += " " + fmt.Sprint(text...)
			}
		}
		if a.Step == Fail {
			add(true, a.Response.Code)
		}
		add(a.NotBefore.After(e.Now), "in ", a.NotBefore.Sub(e.Now))
		add(a.MoveUp, "higher")
		add(a.Step == Retry && s.Need().Scout, "scouting")
		add(a.Step == Retry && s.Need().Wait == exits.NoWait, "if free")
		add(a.Cause != nil, "(", blameNames[a.Blame], ")")
		steps = append(steps, words)
	}
	return strings.Join(steps, ", ")
}

func TestDecide(t *testing.T) {
	var (
		tunnel = Request{Mode: Tunnel}
		get    = Request{Mode: Plain, Repeat: Always}
		post   = Request{Mode: Plain}
		page   = Request{Mode: InspectedInTunnel, Repeat: Always}
		order  = Request{Mode: InspectedInTunnel}
		bound  = func(r Request, b Binding) Request { r.Binding = b; return r }

		opened, normal, blocked = event{Outcome: Outcome{Kind: Opened}}, event{Outcome: Outcome{Kind: Normal}}, event{Outcome: Outcome{Kind: Rejected, Sign: site.Sign{Outcome: site.Refused}}}
		noExit                  = event{Outcome: Outcome{Kind: NoExit, Refusal: failure.NothingFree}}
		noMoney                 = event{Outcome: Outcome{Kind: NoExit, Refusal: &message.Failure{Code: failure.CodeBudgetExhausted}}}
		dead, reset, silence    = fault(transport.Closed, transport.Dialing), fault(transport.Closed, transport.Sent), fault(transport.TimedOut, transport.Sent)
		unreachable             = fault(transport.TunnelRefused, transport.Connected).with(func(e *event) { e.Fault.Status = 502 })
		stale                   = reset.with(func(e *event) { e.Fault.Reused = true })
		cut                     = reset.with(func(e *event) { e.Cut = true })
		brokenOff               = reset.with(func(e *event) { e.Kind = BrokenOff })
		listed                  = dead.with(func(e *event) { e.Listed = true })
		noID                    = vendor(proxyspec.NoExit)
		refused, forbidden      = judged(blocks.ExitRefused), judged(blocks.Forbidden)
		held, chance            = judged(blocks.Paused), judged(blocks.Occasional)
		crowded                 = chance.with(func(e *event) { e.Excused = 3 })
		guessed                 = judged(blocks.Guessed)
		untried                 = chance.with(func(e *event) { e.Untried = true })
		reached                 = func(e event) event { return e.with(func(e *event) { e.Rank.Watched = true }) }
		serverError             = blocked.with(func(e *event) { e.Sign.Outcome = site.Failed })
		deadHost                = unreachable.with(func(e *event) { e.Sign = site.NoConnection })
		downSite                = deadHost.with(func(e *event) { e.Rank.Watched = true })
		untrusted               = fault(transport.Untrusted, transport.Connected)
		ordinary                = downSite.with(func(e *event) { e.Ordinary = true })
		unknown, short          = judged(blocks.Unknown), limited(time.Second)
	)
	for name, c := range map[string]struct {
		request  Request
		maxTries int
		events   []event
		want     string
	}{
		"a tunnel that opens":              {tunnel, 4, []event{opened}, "relay"},
		"no exit":                          {tunnel, 4, []event{noExit}, "fail no_match"},
		"three dead proxies":               {tunnel, 4, []event{dead, dead, dead}, "retry if free (proxy), retry if free (proxy), fail upstream_failed (proxy)"},
		"a failure outranks a shortage":    {tunnel, 4, []event{dead, noExit}, "retry if free (proxy), fail upstream_failed"},
		"a Budget outranks a failure":      {get, 4, []event{cut, noMoney}, "retry if free (nobody), fail budget_exhausted"},
		"no time for another try":          {tunnel, 4, []event{dead.after(26 * time.Second)}, "fail upstream_failed (proxy)"},
		"the client has left":              {tunnel, 4, []event{dead.left()}, "fail upstream_failed (proxy)"},
		"two failures move up":             {tunnel, 4, []event{unreachable.dearer(), unreachable.dearer()}, "retry if free (unclear), retry higher if free (unclear)"},
		"a pinned request":                 {bound(tunnel, Pinned), 4, []event{dead}, "fail upstream_failed (proxy)"},
		"a strict session":                 {bound(tunnel, StrictSession), 4, []event{dead}, "fail upstream_failed (proxy)"},
		"a session leaves a dead proxy":    {bound(tunnel, Session), 4, []event{dead, opened}, "retry if free (proxy), relay"},
		"a session moves after a scout":    {bound(tunnel, Session), 4, []event{unreachable, opened, opened}, "retry scouting if free (unclear), retry if free, relay"},
		"a scout fails too":                {bound(tunnel, Session), 4, []event{unreachable, dead, noExit}, "retry scouting if free (unclear), retry scouting if free (proxy), fail destination_unavailable"},
		"five IDs without an exit":         {bound(tunnel, StrictSession), 4, []event{noID, noID, noID, noID, noID}, "retry (ID), retry (ID), retry (ID), retry (ID), fail no_exit (all IDs)"},
		"a site that the vendor prohibits": {tunnel, 4, []event{vendor(proxyspec.SiteProhibited)}, "retry if free (prohibition)"},

		"a GET without a response":       {get, 4, []event{reset, normal}, "retry if free (suspected), relay"},
		"a POST without a response":      {post, 4, []event{reset}, "fail upstream_failed (suspected)"},
		"a POST that was not sent":       {post, 4, []event{dead}, "retry if free (proxy)"},
		"a POST on a stale connection":   {post, 4, []event{stale}, "fail upstream_failed (nobody)"},
		"a GET on a stale connection":    {bound(get, StrictSession), 4, []event{stale}, "retry (nobody)"},
		"three cuts":                     {get, 4, []event{cut, cut, cut}, "retry if free (nobody), retry if free (nobody), fail upstream_failed (nobody)"},
		"a 402 that may be the site's":   {get, 4, []event{fault(transport.Rejected, transport.Answered)}, "fail upstream_refused (suspected)"},
		"a proxy at its limit":           {get, 4, []event{fault(transport.Rejected, transport.Sent)}, "retry if free (proxy)"},
		"a garbled response":             {get, 4, []event{fault(transport.Garbled, transport.Sent)}, "fail http_protocol_error (site)"},
		"a body that the client garbles": {post, 4, []event{fault(transport.BadRequestBody, transport.Sent)}, "fail http_request_error (nobody)"},

		"a page waits for a living proxy":           {page, 4, []event{dead}, "retry (proxy)"},
		"resets spend maxTries":                     {page, 2, []event{reset, reset}, "retry (unclear), fail connection_terminated (unclear)"},
		"a session tries its exit again":            {bound(page, Session), 4, []event{reset}, "retry (nobody)"},
		"a certificate that is not valid":           {page, 4, slices.Repeat([]event{untrusted.dearer()}, 3), "retry if free (certificate), retry if free (certificate), fail tls_certificate_error (certificate)"},
		"at a site that has worked":                 {page, 4, slices.Repeat([]event{reached(untrusted)}, 3), "retry (certificate), retry (certificate), retry (certificate)"},
		"ordinary failures stay in their tier":      {order, 1, slices.Repeat([]event{ordinary.dearer()}, 3), "retry (chance), retry (chance), retry (chance)"},
		"the only proxy is tried again":             {tunnel, 4, []event{unreachable, noExit, opened}, "retry if free (unclear), retry if free, relay"},
		"a slow page gets a last resort":            {page, 4, []event{silence, noExit, silence}, "retry if free (unclear), last resort, retry if free (unclear)"},
		"a page that always breaks off":             {page, 2, []event{brokenOff, brokenOff, normal}, "retry (unclear), last resort (unclear), relay"},
		"refused exits cost no tries":               {page, 2, []event{blocked, refused, blocked, refused, blocked, refused}, "verdict, retry, verdict, retry, verdict, retry"},
		"but they do after the wait":                {page, 2, []event{blocked, refused.after(time.Hour), blocked, refused.after(time.Hour)}, "verdict, retry, verdict, replay"},
		"a forbidden URL gets two tries":            {page, 4, []event{blocked, forbidden, blocked, forbidden}, "verdict, retry if free, verdict, replay"},
		"and one in a session":                      {bound(page, Session), 4, []event{blocked, forbidden}, "verdict, replay"},
		"and one in a higher tier":                  {page, 9, []event{blocked, forbidden.dearer(), blocked, forbidden.dearer(), blocked, unknown.with(func(e *event) { e.Tier = 1 })}, "verdict, retry if free, verdict, retry higher if free, verdict, replay"},
		"no verdict in time":                        {page, 4, []event{blocked, judged(blocks.Undecided)}, "verdict, replay"},
		"a block that was too large":                {page, 4, []event{blocked.large(), unknown, noExit, blocked}, "verdict, retry in 250ms if free, last resort, relay"},
		"a block outranks later failures":           {page, 4, []event{blocked, refused, dead, noExit}, "verdict, retry, retry (proxy), replay"},
		"a page outlasts a dead list":               {page, 4, []event{listed, listed, listed, listed, noExit, listed.after(26 * time.Second)}, "retry (proxy), retry (proxy), retry in 250ms (proxy), retry in 500ms (proxy), retry in 2s, fail upstream_failed (proxy)"},
		"a response resets the failures":            {page, 4, []event{dead, dead, blocked, refused, dead, dead}, "retry (proxy), retry (proxy), verdict, retry, retry (proxy), retry (proxy)"},
		"blocks and resets share maxTries":          {page, 3, []event{blocked, unknown, reset, blocked, unknown}, "verdict, retry in 250ms if free, retry if free (unclear), verdict, replay"},
		"a site that rejects many URLs may limit":   {page, 4, slices.Repeat([]event{blocked, reached(unknown).dearer().with(func(e *event) { e.Excused = 1 })}, 3), "verdict, retry in 250ms if free, verdict, retry in 500ms if free, verdict, retry higher if free"},
		"server errors get growing pauses":          {page, 3, []event{serverError, chance, serverError, chance, serverError, chance}, "verdict, retry in 250ms, verdict, retry in 500ms, verdict, replay"},
		"and do not move up":                        {page, 2, []event{serverError, chance.dearer()}, "verdict, retry in 250ms"},
		"a crowded site gives three more":           {page, 2, slices.Repeat([]event{serverError, crowded}, 5), "verdict, retry in 250ms, verdict, retry in 500ms, verdict, retry in 1s, verdict, retry in 2s, verdict, replay"},
		"a paused exit costs no try":                {page, 2, slices.Repeat([]event{serverError, held}, 4), "verdict, retry, verdict, retry, verdict, retry, verdict, retry"},
		"a failed POST":                             {order, 4, []event{serverError}, "relay"},
		"a dead host":                               {page, 3, []event{deadHost, noExit, deadHost, deadHost}, "retry if free (unclear), retry in 250ms if free, retry in 500ms if free (unclear), fail destination_unavailable (unclear)"},
		"a site that has worked is checked":         {page, 4, []event{downSite, held, noExit}, "verdict (nobody), retry, fail destination_unavailable"},
		"and a POST that was not sent waits":        {order, 4, []event{downSite, held}, "verdict (nobody), retry"},
		"a blocked POST":                            {order, 4, []event{blocked}, "relay"},
		"a blocked strict session":                  {bound(page, StrictSession), 4, []event{blocked}, "relay"},
		"maxTries 1":                                {page, 1, []event{short}, "relay"},
		"a limited POST":                            {order, 4, []event{short}, "relay"},
		"the pauses grow although the end does not": {page, 4, slices.Repeat([]event{short, held}, 5), "verdict, retry, verdict, retry, verdict, retry, verdict, retry in 2s, verdict, retry in 4s"},
		"a long list does not use up the tries":     {page, 4, slices.Repeat([]event{limited(0), held}, 9), strings.Repeat("verdict, retry, ", 8) + "verdict, retry in 250ms"},
		"a URL that is always limited":              {page, 4, []event{short, guessed, short, guessed.strikes(1), short, chance.strikes(3)}, "verdict, retry, verdict, retry in 250ms, verdict, replay"},
		"waits for its own end":                     {page, 4, []event{limited(5 * time.Second), chance}, "verdict, retry in 5s"},
		"unless that is beyond the wait":            {page, 4, []event{limited(time.Hour), chance.dearer()}, "verdict, replay"},
		"a strict session waits for a limit":        {bound(page, StrictSession), 4, []event{short, held}, "verdict, retry"},
		"untried exits get a try beyond maxTries":   {page, 2, []event{serverError, untried, serverError, untried, serverError, chance}, "verdict, retry in 250ms, verdict, retry, verdict, replay"},
		"early failures are forgiven":               {page, 2, []event{reset, reached(serverError), reached(chance)}, "retry (unclear), verdict, retry in 250ms"},
	} {
		if got := play(c.request, c.maxTries, c.events); got != c.want {
			t.Errorf("%s:\n got %s\nwant %s", name, got, c.want)
		}
	}
}
