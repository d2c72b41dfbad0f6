package inventory_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits/inventory"
)

const sessionTTL = time.Minute

func session(id string) *inventory.Client {
	return &inventory.Client{Principal: "team", Session: id, TTL: sessionTTL}
}

func withoutSession() *inventory.Client { return session("") }

func granted(id, proxy string) *gatewayapi.LeaseResponse {
	valid := sessionTTL
	if proxy == "capped" {
		valid = gatewayapi.CappedValidity
	}
	return &gatewayapi.LeaseResponse{Epoch: epoch, ID: id, Name: proxy, Proxy: proxy, Valid: gatewayapi.MillisOf(valid)}
}

// accept returns nil if the Inventory does not take the lease.
func (r *rig) accept(c *inventory.Client, resp *gatewayapi.LeaseResponse) *inventory.Lease {
	call := r.Leases.BeginCall(c, &gatewayapi.LeaseRequest{}, r.now())
	defer r.Leases.EndCall(call)
	l, _ := r.Leases.Accept(call, resp, r.now())
	return l
}

// use returns the lease l with one try.
func (r *rig) use(c *inventory.Client, proxy string) *inventory.Lease {
	l := r.accept(c, granted("l", proxy))
	r.Leases.Use(l)
	return l
}

func TestLeases_ReleaseALeaseWithoutASessionWithItsLastConnection(t *testing.T) {
	r := newRig(t)
	l := r.use(withoutSession(), "capped")
	r.Leases.Use(l)
	r.Leases.Unuse(l, r.now())
	r.want("released with a connection left", r.Leases.TakeReleased())

	r.Leases.Unuse(l, r.now())
	if len(r.reportDue) == 0 {
		t.Error("the release is not reported at once")
	}
	r.Leases.KeepReleased(r.Leases.TakeReleased())
	r.want("released after a lost report", r.Leases.TakeReleased(), "l")
	r.want("released in the next report", r.Leases.TakeReleased())
}

func TestLeases_KeepASessionForItsTTLAfterItsLastUseAndNeverReleaseIt(t *testing.T) {
	r, c := newRig(t), session("s")
	l := r.use(c, "plain")
	r.clock.Step(2 * sessionTTL)
	r.Leases.Due(r.now())
	r.Leases.Unuse(l, r.now())
	r.clock.Step(sessionTTL - time.Second)
	r.Leases.Due(r.now())
	if r.Leases.OfSession(c) != l || r.Leases.SessionsOf("team") != 1 {
		t.Error("the session has ended early")
	}
	if r.Leases.OfSession(&inventory.Client{Principal: "other", Session: "s"}) != nil {
		t.Error("another principal shares the session")
	}

	r.clock.Step(time.Second)
	r.Leases.Due(r.now())
	if r.Leases.OfSession(c) != nil || r.Leases.SessionsOf("team") != 0 {
		t.Error("the session has outlasted its TTL")
	}
	r.want("released, although another gateway may use the session", r.Leases.TakeReleased())
}

func TestLeases_ReleaseTheOldLeaseOfAMovedSessionAfterItsLastConnection(t *testing.T) {
	r, c := newRig(t), session("s")
	old := r.use(c, "capped")
	moved := r.accept(c, granted("moved", "plain"))
	if r.Leases.OfSession(c) != moved || r.Leases.SessionsOf("team") != 1 {
		t.Error("the new lease has not replaced the old one")
	}

	r.want("released while it is in use", r.Leases.TakeReleased())
	r.Leases.Unuse(old, r.now())
	r.want("released", r.Leases.TakeReleased(), "l")
}

func TestLeases_LetFurtherRequestsOfASessionWaitForOneCall(t *testing.T) {
	r := newRig(t)
	call := r.Leases.BeginCall(session("s"), &gatewayapi.LeaseRequest{}, r.now())
	pending := r.Leases.PendingCall(session("s"))
	if pending == nil || r.Leases.PendingCall(session("other")) != nil {
		t.Fatal("the call is not pending for exactly its own session")
	}

	r.Leases.EndCall(call)
	select {
	case <-pending:
	default:
		t.Error("the end of the call wakes nobody")
	}
}

func TestLeases_CutACappedProxyBeforeItsLeaseEndsUnlessThatIsExtended(t *testing.T) {
	for name, c := range map[string]struct {
		proxy    string
		extended bool
		cut      []string
	}{
		"an extended lease goes on":           {proxy: "capped", extended: true},
		"without the operator it is cut":      {proxy: "capped", cut: []string{"l"}},
		"an uncapped proxy needs no operator": {proxy: "plain"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newRig(t)
				r.use(session("s"), c.proxy)
				if due := r.Leases.Due(r.now()); len(due) > 0 {
					t.Errorf("a new lease is extended by %v", due)
				}

				r.clock.Step(gatewayapi.CappedValidity / 2)
				if c.extended {
					r.Leases.Extend(r.Leases.Due(r.now()),
						map[string]gatewayapi.Millis{"l": gatewayapi.MillisOf(gatewayapi.CappedValidity)},
						r.now(), r.now())
				}

				r.clock.Step(gatewayapi.CappedValidity/2 - time.Millisecond)
				synctest.Wait()
				for len(r.mayHaveExpired) > 0 {
					r.Leases.Expire(<-r.mayHaveExpired, r.now())
				}
				r.want("cut", r.cut, c.cut...)
			})
		})
	}
}

func TestLeases_FollowWhatTheLedgerSaysAboutASessionInUse(t *testing.T) {
	refuseExtension := func(r *rig) { r.Leases.Extend(map[string]gatewayapi.Millis{"l": 1000}, nil, r.now(), r.now()) }
	retire := func(cut bool) func(*rig) {
		return func(r *rig) { r.update(gatewayapi.Update{Retired: []gatewayapi.Retired{{ID: "l", Cut: cut}}}) }
	}
	type state struct{ cut, doubted, ended bool }

	for name, c := range map[string]struct {
		proxy string
		event func(*rig)
		want  state
	}{
		"a gap in the watch needs a confirmation": {
			"capped", func(r *rig) { r.snapshot(epoch) }, state{doubted: true},
		},
		"a new epoch cuts a capped proxy": {
			"capped", func(r *rig) { r.snapshot("2") }, state{cut: true, doubted: true},
		},
		"a new epoch does not cut an uncapped proxy": {
			"plain", func(r *rig) { r.snapshot("2") }, state{doubted: true},
		},
		"a refused extension cuts a capped proxy":     {"capped", refuseExtension, state{cut: true, doubted: true}},
		"a retired lease keeps its connections":       {"plain", retire(false), state{ended: true}},
		"a retired lease is cut if the operator asks": {"plain", retire(true), state{cut: true, ended: true}},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			l := r.use(session("s"), c.proxy)
			c.event(r)
			got := state{
				cut: len(r.cut) > 0, doubted: l.NeedsConfirmation(r.now()),
				ended: r.Leases.OfSession(session("s")) == nil,
			}
			if got != c.want {
				t.Errorf("got %+v, want %+v", got, c.want)
			}
			r.want("released while it is in use", r.Leases.TakeReleased())
		})
	}
}

func TestLeases_GiveBackAGrantThatAnUpdateHasOvertaken(t *testing.T) {
	for name, overtake := range map[string]func(*rig){
		"the lease is retired": func(r *rig) { r.update(gatewayapi.Update{Retired: []gatewayapi.Retired{{ID: "l"}}}) },
		"the proxy is removed": func(r *rig) { r.update(gatewayapi.Update{Removed: []string{"capped"}}) },
		"the proxy is replaced": func(r *rig) {
			r.update(gatewayapi.Update{Proxies: []gatewayapi.Proxy{{Name: "capped", ID: "new"}}})
		},
		"the epoch has changed": func(r *rig) { r.snapshot("2") },
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			overtake(r)
			r.Leases.TakeReleased()
			if r.accept(withoutSession(), granted("l", "capped")) != nil {
				t.Error("the lease is accepted")
			}
			r.want("released", r.Leases.TakeReleased(), "l")
		})
	}
}

func TestLeases_AreConfirmedBeforeAUseOnlyIfTheyMayEndTooSoon(t *testing.T) {
	const late = gatewayapi.CappedValidity / 2
	for name, c := range map[string]struct {
		proxy             string
		busy              bool
		after             time.Duration
		confirms, expired bool
	}{
		"a new lease on a capped proxy":   {proxy: "capped"},
		"an idle one that is running out": {proxy: "capped", after: late, confirms: true},
		"one that has run out": {
			proxy: "capped", after: gatewayapi.CappedValidity, confirms: true, expired: true,
		},
		"the reports extend a busy one":     {proxy: "capped", after: late, busy: true},
		"an uncapped proxy has no slot":     {proxy: "plain", after: sessionTTL},
		"an ID that its vendor keeps":       {proxy: "vendor"},
		"an ID that its vendor has dropped": {proxy: "vendor", after: late, confirms: true},
	} {
		t.Run(name, func(t *testing.T) {
			r, resp := newRig(t), granted("l", c.proxy)
			if c.proxy == "vendor" {
				resp = r.grantedWithID(late)
			}

			l, then := r.accept(session("s"), resp), r.now().Add(c.after)
			if c.busy {
				r.Leases.Use(l)
			}

			if l.NeedsConfirmation(then) != c.confirms || l.HasExpired(then) != c.expired {
				t.Errorf("the lease needs a confirmation: %t, and has expired: %t",
					l.NeedsConfirmation(then), l.HasExpired(then))
			}
		})
	}
}

func TestLeases_AreExtendedOnlyIfTheyWouldEndBeforeTheirSession(t *testing.T) {
	for name, c := range map[string]struct {
		proxy       string
		busy        bool
		after       time.Duration
		wantExtends bool
	}{
		"a busy session with most of its time left": {proxy: "plain", busy: true, after: sessionTTL / 6},
		"a busy session with half of it left": {
			proxy: "plain", busy: true, after: sessionTTL / 2, wantExtends: true,
		},
		"an idle session ends with its lease":    {proxy: "plain", after: sessionTTL / 2},
		"and lets the slot of a capped proxy go": {proxy: "capped", after: gatewayapi.CappedValidity / 2},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			l := r.accept(session("s"), granted("l", c.proxy))
			if c.busy {
				r.Leases.Use(l)
			}
			if due := r.Leases.Due(r.now().Add(c.after)); (len(due) > 0) != c.wantExtends {
				t.Errorf("the report asks for %v, want an extension: %t", due, c.wantExtends)
			}
		})
	}
}

func TestLeases_DoNotExtendAShortSessionWithEveryReport(t *testing.T) {
	r, c, resp := newRig(t), session("s"), granted("l", "capped")
	c.TTL = 6 * time.Second
	resp.Valid = gatewayapi.MillisOf(c.TTL)
	r.Leases.Use(r.accept(c, resp))
	if due := r.Leases.Due(r.now().Add(time.Second)); len(due) > 0 {
		t.Errorf("the report asks for %v", due)
	}
}

func TestLeases_KeepALeaseThatTheOperatorConfirms(t *testing.T) {
	r := newRig(t)
	l := r.accept(session("s"), granted("l", "plain"))
	if r.accept(session("s"), granted("l", "plain")) != l {
		t.Error("the session has another lease")
	}
	r.want("released", r.Leases.TakeReleased())
}

func TestLeases_GiveBackTheGrantOfASessionOnlyIfItWasRetired(t *testing.T) {
	r := newRig(t)
	r.update(gatewayapi.Update{Retired: []gatewayapi.Retired{{ID: "retired"}}, Removed: []string{"capped"}})
	r.Leases.TakeReleased()
	r.accept(session("s"), granted("retired", "plain"))
	r.accept(session("s"), granted("shared with another gateway", "capped"))
	r.want("released", r.Leases.TakeReleased(), "retired")
}
