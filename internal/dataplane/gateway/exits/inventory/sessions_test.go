package inventory_test

import (
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits/inventory"
)

// grantedWithID is the lease l on a vendor's ID that has so long to live.
func (r *rig) grantedWithID(left time.Duration) *gatewayapi.LeaseResponse {
	resp := granted("l", "vendor")
	resp.Exit = &gatewayapi.VendorExit{
		Exit: r.View.Proxy("vendor").Rotation().NewExit(7), Left: gatewayapi.MillisOf(left),
	}
	return resp
}

func TestSession_AsksARestartedOperatorForItsExitOnlyWhileItCanUseThatExit(t *testing.T) {
	type previous struct{ proxy, id bool }
	for name, c := range map[string]struct {
		then func(*rig, *inventory.Client, *inventory.Lease)
		want previous
	}{
		"it is alive": {
			func(*rig, *inventory.Client, *inventory.Lease) {}, previous{proxy: true, id: true},
		},
		"it has ended": {
			func(r *rig, _ *inventory.Client, _ *inventory.Lease) { r.clock.Step(sessionTTL) }, previous{},
		},
		"it wants another country": {
			func(_ *rig, c *inventory.Client, _ *inventory.Lease) { c.Selector = "country=de" }, previous{},
		},
		"its ID was given up": {
			func(r *rig, _ *inventory.Client, l *inventory.Lease) { r.Vendor.GiveUp(l.Exit.Vendor) },
			previous{proxy: true},
		},
		"a long download keeps it alive": {func(r *rig, _ *inventory.Client, l *inventory.Lease) {
			r.Leases.Use(l)
			r.clock.Step(sessionTTL)
		}, previous{proxy: true, id: true}},
	} {
		t.Run(name, func(t *testing.T) {
			r, client := newRig(t), session("s")
			c.then(r, client, r.accept(client, r.grantedWithID(maxAge)))
			asked := r.Leases.BeginCall(client, &gatewayapi.LeaseRequest{}, r.now()).Request
			if got := (previous{proxy: asked.Previous == "vendor", id: asked.PreviousExit != nil}); got != c.want {
				t.Errorf("the request names %+v, want %+v", got, c.want)
			}
		})
	}
}

func TestSession_HasMovedOnlyIfItWasAliveAndGetsAnotherExit(t *testing.T) {
	retire := func(r *rig) { r.update(gatewayapi.Update{Retired: []gatewayapi.Retired{{ID: "l"}}}) }
	for name, c := range map[string]struct {
		retired bool
		idle    time.Duration
		next    string
		moved   bool
	}{
		"another proxy":                    {next: "capped", moved: true},
		"a new lease on the same proxy":    {next: "plain"},
		"after its TTL":                    {next: "capped", idle: sessionTTL},
		"after its lease was retired":      {next: "capped", retired: true, moved: true},
		"long after its lease was retired": {next: "capped", retired: true, idle: sessionTTL},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			r.accept(session("s"), granted("l", "plain"))
			if c.retired {
				retire(r)
			}
			r.clock.Step(c.idle)
			if cause := r.accept(session("s"), granted("next", c.next)).Session.Untold(); (cause != "") != c.moved {
				t.Errorf("the client is told of the move %q, want a move: %t", cause, c.moved)
			}
		})
	}
}

// A gateway that has never served the session learns of its move only from the operator's first response.
func TestSession_KeepsAMoveToAProxyThatTheViewLacks(t *testing.T) {
	r := newRig(t)
	early := granted("l", "plain")
	early.Name, early.MovedFrom = "new", "capped"
	if r.accept(session("s"), early) != nil {
		t.Fatal("a lease on an unknown proxy was accepted")
	}

	for _, want := range []string{"capped", ""} {
		again := granted("l", "plain")
		again.Resumed = true
		r.accept(session("s"), again)
		if again.MovedFrom != want || again.Resumed != (want == "") {
			t.Errorf("the session has moved from %q (resumed: %t), want from %q", again.MovedFrom, again.Resumed, want)
		}
	}
}

func TestSession_DoubtsItsCookiesAfterAMoveUntilTheyGetAPageThroughTheNewExit(t *testing.T) {
	r := newRig(t)
	old := r.accept(session("s"), granted("l", "plain"))
	old.Session.Served(old.Exit, true)
	moved := r.accept(session("s"), granted("next", "capped"))
	s := moved.Session
	s.Served(old.Exit, true)    // a response that was on its way
	s.Served(moved.Exit, false) // an image
	if !s.HasCookiesInDoubt() {
		t.Error("the cookies are trusted before they have got a page")
	}

	s.Served(moved.Exit, true)
	if s.HasCookiesInDoubt() {
		t.Error("the cookies are in doubt although they have got a page")
	}
}
