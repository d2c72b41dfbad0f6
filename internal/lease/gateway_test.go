package lease

import "testing"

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
