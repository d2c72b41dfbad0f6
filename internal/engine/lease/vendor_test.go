package lease

import (
	"fmt"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/store"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/store/valkey"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/valkeytest"
)

// rotatingWith makes a proxy a vendor's endpoint without attributes.
func rotatingWith(r v1alpha1.Rotating) func(*fleet.Proxy) {
	return func(p *fleet.Proxy) {
		bought(p)
		p.Attributes = nil
		p.Rotating = fleet.RotatingSpec(&r)
	}
}

func withIDs(countries ...string) func(*fleet.Proxy) {
	return rotatingWith(v1alpha1.Rotating{
		Username: "{username}[-{country}]-{id}",
		Choices:  map[string]v1alpha1.ChoiceValues{"country": countries},
	})
}

func withPorts(from, to int32) func(*fleet.Proxy) {
	return rotatingWith(v1alpha1.Rotating{Ports: &v1alpha1.PortRange{From: from, To: to}})
}

func askSession(id string) Request {
	req := ask("shop.example")
	req.Session.ID = id
	req.TTL = time.Hour
	return req
}

func inCountry(req Request, country string) Request {
	req.Selector = map[string]string{"country": country}
	return req
}

// portOf returns the port that the holder of l connects to.
func portOf(l Lease) uint16 {
	return l.Proxy.Rotating.Finish(l.Proxy.Endpoint.Upstream(nil, l.Proxy.Credentials, false), l.Exit.Exit).Port
}

func (f *fixture) cooldowns() (all []string) {
	page, _ := f.ledger.Cooldowns(CooldownQuery{Keep: func(*fleet.Proxy) bool { return true }, Limit: 1000})
	for _, c := range page {
		all = append(all, fmt.Sprint(c.Proxy.Key.Name, " ", c.Target, " ", c.Until))
	}
	return all
}

func TestRotating_ADirectLeaseKeepsItsExitBeyondMaxAgeAndAReport(t *testing.T) {
	f := newFixture(t)
	f.put("acme", withIDs("de"))
	req := ask("shop.example")
	req.TTL = 2 * v1alpha1.DefaultMaxAge
	first := f.acquire(t, req)
	f.clock.Step(v1alpha1.DefaultMaxAge)
	f.report(t, first, "")

	renewed, err := f.ledger.Renew(t.Context(), first.ID, first.Principal, time.Minute)
	if diff := cmp.Diff(first.Exit, renewed.Exit); err != nil || diff != "" {
		t.Errorf("Renew: %v; the exit differs:\n%s", err, diff)
	}
	if next := f.acquire(t, req); next.Exit.Number == first.Exit.Number || next.Exit.Name == first.Exit.Name {
		t.Errorf("two leases have the exit %v", next.Exit)
	}
}

func TestRotating_EightReportsOfOneExitMoveOneSessionOnce(t *testing.T) {
	f := newFixture(t)
	f.put("acme", withIDs("de"))
	banned := f.acquire(t, askSession("cart"))
	other := f.acquire(t, askSession("other"))

	numbers := []uint64{banned.Exit.Number}
	for range 8 {
		report := Report{Principal: "crawler", Result: ResultBanned, Exit: banned.Exit.Name}
		wantErr(t, "ReportSession",
			f.ledger.ReportSession(t.Context(), "cart", name("acme"), banned.Proxy, report), nil)
		numbers = append(numbers, f.acquire(t, askSession("cart")).Exit.Number)
	}

	if len(slices.Compact(slices.Clone(numbers))) != 2 {
		t.Errorf("the session had the IDs %v, want one move", numbers)
	}

	foreign := Report{Principal: "stranger", Result: ResultBanned, Exit: other.Exit.Name}
	wantErr(t, "ReportProxy", f.ledger.ReportProxy(t.Context(), other.Key, foreign), nil)
	if f.acquire(t, askSession("other")).ID != other.ID {
		t.Error("another session has moved")
	}
	if got := f.cooldowns(); got != nil {
		t.Errorf("the reports started the cooldowns %v", got)
	}
}

func TestRotating_ASessionThatLosesItsExitMovesUnlessItIsStrict(t *testing.T) {
	for cause, lose := range map[string]func(*testing.T, *fixture, Lease){
		"a report": func(t *testing.T, f *fixture, l Lease) { f.report(t, l, "") },
		"maxAge":   func(_ *testing.T, f *fixture, _ Lease) { f.clock.Step(time.Second) },
		"a gateway": func(t *testing.T, f *fixture, l Lease) {
			_, err := f.ledger.ReportGateway(t.Context(), GatewayReport{
				Gateway: "g", Spent: []SpentExit{{Name: l.Exit.Name, Principal: l.Principal}},
			})
			wantErr(t, "ReportGateway", err, nil)
		},
	} {
		t.Run(cause, func(t *testing.T) {
			f := newFixture(t)
			f.put("acme", withIDs("de"), withCap(1))
			strict := askSession("cart")
			strict.Session.Strict = true
			first := f.acquire(t, strict)
			f.clock.Step(v1alpha1.DefaultMaxAge - time.Second)
			if f.acquire(t, strict).ID != first.ID {
				t.Fatal("the session has moved without a cause")
			}

			lose(t, f, first)
			_, err := f.ledger.Acquire(t.Context(), strict)
			wantErr(t, "the strict request", err, ErrSessionLost)
			if moved := f.acquire(t, askSession("cart")); moved.Exit.Number == first.Exit.Number || moved.Live != 1 {
				t.Errorf("the session has the ID %d after %d, and the proxy has %d leases",
					moved.Exit.Number, first.Exit.Number, moved.Live)
			}
		})
	}
}

func TestRotating_ASessionOnAFullProxyGetsItsSlotOnceItsGatewayHasReleasedIt(t *testing.T) {
	waiting(t, func(t *testing.T, w *waitRoom) {
		w.put("acme", withIDs("de"), withCap(1))
		feed := w.ledger.Follow("g")
		defer feed.Close()

		req := askSession("cart")
		req.Gateway = "g"
		req.Wait = 10 * time.Second
		banned := w.acquire(t, req)
		w.report(t, banned, "")
		out := make(chan served, 1)
		w.send(t.Context(), "", req, out)
		if retired := feed.Take().Retired; len(out) > 0 || !slices.Equal(retired, []Retired{{ID: banned.ID}}) {
			t.Fatalf("the gateway was told to release %v, and the request has %d results", retired, len(out))
		}

		_, err := w.ledger.ReportGateway(t.Context(), GatewayReport{Gateway: "g", Release: []string{banned.ID}})
		wantErr(t, "ReportGateway", err, nil)
		if got := <-out; got.err != nil || got.after > 0 || got.lease.Live != 1 ||
			got.lease.Exit.Name == banned.Exit.Name {
			t.Errorf("got %+v, want another exit at once", got)
		}
	})
}

func TestRotating_ABannedPortReturnsAfterAllThatAreNotHeld(t *testing.T) {
	f := newFixture(t)
	f.put("acme", withPorts(10001, 10005))
	ports := []uint16{portOf(f.acquire(t, askSession("held")))}
	for range 8 {
		l := f.acquire(t, ask("shop.example"))
		ports = append(ports, portOf(l))
		f.report(t, l, "")
		wantErr(t, "Release", f.ledger.Release(l.ID, l.Principal), nil)
	}

	if all := []uint16{10001, 10002, 10003, 10004, 10005}; !slices.Equal(slices.Sorted(slices.Values(ports[:5])),
		all) || !slices.Equal(ports[1:5], ports[5:]) {
		t.Errorf("got the ports %v, want one that is held and two cycles of the others", ports)
	}

	for range 6 { // leases share ports once all are held
		if port := portOf(f.acquire(t, ask("shop.example"))); port < 10001 || port > 10005 {
			t.Errorf("got the port %d", port)
		}
	}
}

func TestRotating_AnEndpointWithoutIDsServesNoSessionAndGetsNoCooldown(t *testing.T) {
	f := newFixture(t)
	f.put("acme", rotatingWith(v1alpha1.Rotating{}))
	f.report(t, f.acquire(t, ask("shop.example")), "")
	f.acquire(t, ask("shop.example"))
	if got := f.refused(t, askSession("cart")); got.Temporary() {
		t.Errorf("a session is told to try again: %+v", got)
	}
}

func TestRotating_ALateReportDoesNotPutARecreatedProxyIntoCooldown(t *testing.T) {
	f := newFixture(t)
	f.put("acme", withIDs("de"))
	l := f.acquire(t, ask("shop.example"))
	f.fleet.Remove(name("acme"), "uid-acme")
	f.put("acme", withIDs("de"), func(p *fleet.Proxy) { p.UID = "again" })
	f.report(t, l, "")
	f.acquire(t, ask("shop.example"))
}

func TestRotating_WaitingRequestsAreServedByChoices(t *testing.T) {
	waiting(t, func(t *testing.T, w *waitRoom) {
		w.put("acme", withIDs("de", "us"), withCap(1))
		w.put("paris", withCap(1), func(p *fleet.Proxy) { p.Attributes = map[string]string{"country": "fr"} })
		held := w.acquire(t, inCountry(ask(""), "de"))
		w.acquire(t, inCountry(ask(""), "fr"))
		if got := w.refused(t, inCountry(patient("", time.Minute), "de-sessid-1")); got.Temporary() {
			t.Errorf("a value that the choices do not admit matches: %+v", got)
		}

		out := make(chan served, 3)
		for _, country := range []string{"fr", "us", "de"} {
			w.send(t.Context(), country, inCountry(patient("", time.Minute), country), out)
		}

		next := func(country string) Lease {
			t.Helper()
			got := <-out
			if got.name != country || got.err != nil || got.lease.Exit.Choices["country"] != country {
				t.Fatalf("got %+v, want a lease for %s", got, country)
			}
			return got.lease
		}

		w.release(held)
		w.release(next("us"))
		w.release(next("de"))
		w.put("acme", withIDs("de", "us", "fr"), withCap(1))
		next("fr")
	})
}

func TestRotating_AGatewayBringsASessionsExitBackToALedgerWithoutAStore(t *testing.T) {
	before := newFixture(t)
	before.put("acme", withIDs("de"))
	req := askSession("cart")
	req.Gateway = "g"
	req.Session.Strict = true
	req.Session.PreviousExit = before.acquire(t, req).Exit
	req.Session.Previous = name("acme")

	for after, want := range map[time.Duration]error{0: nil, v1alpha1.DefaultMaxAge: ErrSessionLost} {
		f := newFixture(t)
		f.put("acme", withIDs("de"))
		f.clock.Step(after)
		l, err := f.ledger.Acquire(t.Context(), req)
		wantErr(t, fmt.Sprint("after ", after), err, want)
		if diff := cmp.Diff(req.Session.PreviousExit, l.Exit); err == nil && diff != "" {
			t.Errorf("the exit differs:\n%s", diff)
		}
	}
}

func TestRotating_ExitsSurviveARestart(t *testing.T) {
	t.Parallel()
	t.Run("file", func(t *testing.T) {
		t.Parallel()
		checkExitsSurvive(t, inFile(t.TempDir()))
	})

	t.Run("valkey", func(t *testing.T) {
		t.Parallel()
		server := valkeytest.New(t, "")
		checkExitsSurvive(t, func() store.Store {
			return valkey.New(valkey.Config{Addresses: []string{server.Address}}, "test")
		})
	})
}

func checkExitsSurvive(t *testing.T, open func() store.Store) {
	t.Helper()
	f := newStoredFixture(t, open)
	// The numbers of the longest IDs do not fit into a float64.
	f.put("words", rotatingWith(v1alpha1.Rotating{
		Username: "{username}[-{country}]-{id}", Choices: map[string]v1alpha1.ChoiceValues{"country": {"de"}},
		ID: &v1alpha1.RotatingID{Length: new(int32(12)), Alphabet: v1alpha1.AlphabetAlphanumeric},
	}))
	f.put("ports", withPorts(10001, 10020), kind("ports"))
	f.start(false)
	defer f.crash()
	f.awaitStore(true)
	cart, spent := inCountry(askSession("cart"), "de"), inCountry(askSession("spent"), "de")
	kept := []Lease{f.acquire(t, cart), f.acquire(t, inCountry(ask(""), "de"))}
	banned := f.acquire(t, spent)
	f.report(t, banned, "")
	onFreePort := f.acquire(t, askKind("ports"))
	for range 19 {
		kept = append(kept, f.acquire(t, askKind("ports")))
	}
	wantErr(t, "Release", f.ledger.Release(onFreePort.ID, "crawler"), nil)

	f.shutDown()
	f.start(false)
	for _, before := range kept {
		after, err := f.ledger.Get(before.ID, "crawler")
		if diff := cmp.Diff(before.Exit, after.Exit); err != nil || diff != "" {
			t.Errorf("Get: %v; the exit differs:\n%s", err, diff)
		}
	}
	if got, want := portOf(f.acquire(t, askKind("ports"))), portOf(onFreePort); got != want {
		t.Errorf("a new lease got the port %d, but only %d is free", got, want)
	}
	if f.acquire(t, cart).ID != kept[0].ID {
		t.Error("a session has moved")
	}
	if f.acquire(t, spent).Exit.Name == banned.Exit.Name {
		t.Error("a session has kept its banned exit")
	}
	report := Report{Principal: "crawler", Result: ResultBanned, Exit: kept[0].Exit.Name}
	wantErr(t, "ReportProxy", f.ledger.ReportProxy(t.Context(), kept[0].Key, report), nil)
	if f.acquire(t, cart).ID == kept[0].ID {
		t.Error("a report of a restored exit has not moved its session")
	}
}

// It measures the whole heap, so it must not run in parallel with other tests.
func TestRotating_AMillionBannedIDsLeaveNoMemoryAndNoCooldown(t *testing.T) {
	tier.Full(t, "it grants and bans a million leases")
	f := newFixture(t, func(o *Options) { o.MaxCooldowns = 10 })
	f.put("acme", withIDs("us"))
	own := f.put("own")
	report := Report{Principal: "crawler", Result: ResultBanned, Target: "shop.example", Cooldown: 24 * time.Hour}
	wantErr(t, "ReportProxy", f.ledger.ReportProxy(t.Context(), own, report), nil)

	cooldowns := f.cooldowns()
	feed := f.ledger.Follow("g")
	defer feed.Close()

	direct, session := inCountry(ask("shop.example"), "us"), inCountry(askSession("cart"), "us")
	// Ended leases are remembered for the cooldown window, so time passes as it would at 100 bans a
	// second.
	heapAfter := func(bans int) int64 {
		for range bans / 2 {
			l := f.acquire(t, direct)
			f.report(t, l, "")
			wantErr(t, "Release", f.ledger.Release(l.ID, l.Principal), nil)
			f.report(t, f.acquire(t, session), "")
			feed.Take()
			f.clock.Step(20 * time.Millisecond)
		}

		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}

	warm := heapAfter(240_000)
	end := heapAfter(1_020_000)
	t.Logf("the heap has %d KiB after 240,000 bans, and %d KiB after a million more", warm>>10, end>>10)
	if end-warm > 2<<20 {
		t.Error("the heap has grown by more than two bytes for each ID")
	}
	if got := f.cooldowns(); len(got) != 1 || !slices.Equal(got, cooldowns) {
		t.Errorf("the cooldowns are %v, want %v", got, cooldowns)
	}
}
