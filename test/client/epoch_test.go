package client_test

import (
	"errors"
	"net/http"
	"reflect"
	"sync/atomic"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// Every lease of the old ledger ends as soon as any response names another epoch.
func TestAnEpochChangeEndsEveryLease(t *testing.T) {
	r := newRig(t)
	for _, name := range []string{"a", "b", "c", "d"} {
		r.put(name)
	}
	c := r.client()
	old := []*client.Lease{r.acquire(c, client.Request{}), r.acquire(c, client.Request{TTL: time.Hour}), r.acquire(c, client.Request{})}

	r.forwardTo(r.newLedger())
	fresh := r.acquire(c, client.Request{})

	for _, l := range old {
		wantClosed(t, "the loss", l.Done())
		wantIs(t, l.Err(), client.ErrEpochChanged)
		if err := l.Report(t.Context(), client.ResultBanned, "x.example"); !errors.Is(err, client.ErrUnknownLease) {
			t.Errorf("report on it: %v", err)
		}
	}
	if fresh.Err() != nil {
		t.Fatal(fresh.Err())
	}
	must(t, c.Close(t.Context())) // close before the second server stops
}

// A long-delayed response from the old ledger does not end the leases of the new one.
func TestALateAnswerOfTheOldLedgerEndsNothing(t *testing.T) {
	r := newRig(t)
	for _, name := range []string{"a", "b", "c"} {
		r.put(name)
	}
	c := r.client()
	must(t, r.acquire(c, client.Request{}).Release(t.Context())) // the client knows the old epoch

	reached, release := make(chan struct{}), make(chan struct{})
	var requests atomic.Int32
	r.on(func(w http.ResponseWriter, req *http.Request, forward http.Handler) bool {
		if requests.Add(1) > 1 {
			return false
		}
		close(reached)
		forward.ServeHTTP(heldBack{w, release}, req)
		return true
	})

	late := make(chan *client.Lease, 1)
	go func() {
		l, err := c.Acquire(t.Context(), client.Request{})
		if err != nil {
			t.Error(err)
		}
		late <- l
	}()
	wantClosed(t, "the request", reached)
	eventually.True(t, "the grant by the old ledger", func() bool { return r.ledger.Live() == 1 })

	r.forwardTo(r.newLedger())
	fresh := r.acquire(c, client.Request{})
	close(release)
	if fresh.Err() != nil {
		t.Fatalf("the new lease is lost: %v", fresh.Err())
	}

	r.steps(10*time.Millisecond, "a lease of the new ledger", func() bool { return len(late) == 1 })
	if l := <-late; l == nil || l.Err() != nil || epochOf(l) != epochOf(fresh) {
		t.Fatalf("the late lease is %v", l)
	}

	r.acquire(c, client.Request{})
	if fresh.Err() != nil {
		t.Fatalf("the new lease is lost: %v", fresh.Err())
	}
	must(t, c.Close(t.Context())) // close before the second server stops
}

func epochOf(l *client.Lease) string { return reflect.ValueOf(l).Elem().FieldByName("epoch").String() }

// heldBack delays a response until release is closed.
type heldBack struct {
	http.ResponseWriter
	release chan struct{}
}

func (h heldBack) WriteHeader(status int) {
	<-h.release
	h.ResponseWriter.WriteHeader(status)
}
