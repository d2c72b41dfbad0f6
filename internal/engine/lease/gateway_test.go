package lease

import (
	"testing"
	"time"
)

func TestReportGateway_OnlyACountAfterTheWithdrawalEndsADrain(t *testing.T) {
	t.Parallel()
	f, key := twoKinds(t, inFile(t.TempDir()))
	feed := f.ledger.Follow("g")
	defer feed.Close()

	usersAfter := func(what string, r GatewayReport, want int) {
		t.Helper()
		r.Gateway, r.Version = "g", feed.Take().Version
		_, err := f.ledger.ReportGateway(t.Context(), r)
		wantErr(t, what, err, nil)
		if got := f.ledger.Withdraw(key); got != want {
			t.Fatalf("after %s the drain waits for %d users, want %d", what, got, want)
		}
	}
	usersAfter("a count before the withdrawal", GatewayReport{}, 1)
	usersAfter("an acknowledgement without a count", GatewayReport{Uncounted: true}, 1)
	usersAfter("a count of three", GatewayReport{Open: map[string]int{key.ID(): 3}}, 3)
	usersAfter("another acknowledgement", GatewayReport{Uncounted: true}, 3)
	usersAfter("a count of none", GatewayReport{}, 0)
}

func TestEndSession_FreesTheSlotOfADeadGatewayAsSoonAsItCannotBeInUse(t *testing.T) {
	t.Parallel()
	for _, restart := range []bool{false, true} {
		f := newStoredFixture(t, inFile(t.TempDir()))
		f.put("a", withCap(1))
		f.start(false)
		defer f.crash()

		req := ask("")
		req.Gateway, req.Session.ID, req.TTL = "dead", "s", 10*time.Minute
		l := f.acquire(t, req)
		f.clock.Step(5 * time.Second)
		valid, err := f.ledger.ReportGateway(t.Context(), GatewayReport{
			Gateway: "dead", Extend: map[string]time.Duration{l.ID: req.TTL},
		})
		if err != nil || l.GatewayUntil != epoch.Add(15*time.Second) ||
			valid[l.ID] != 15*time.Second || l.ExpiresAt != epoch.Add(req.TTL) {
			t.Fatalf("granted %+v, and extended by %v, %v", l, valid, err)
		}

		if restart {
			f.crash()
			f.start(false)
		}

		wantErr(t, "EndSession", f.ledger.EndSession(t.Context(), "crawler", "s"), nil)
		f.clock.Step(valid[l.ID] - time.Millisecond)
		f.refused(t, ask(""))
		f.clock.Step(time.Millisecond)
		f.acquire(t, ask(""))
	}
}
