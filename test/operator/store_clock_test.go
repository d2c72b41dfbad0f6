package operator

import (
	"errors"
	"net/http"
	"path/filepath"
	"regexp"
	"strconv"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/store"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/store/file"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

// moveStoredTimes rewrites a lease store as a clock that is ahead by the given time would have
// written it.
func moveStoredTimes(t *testing.T, s store.Store, ahead time.Duration) {
	unixMillis := regexp.MustCompile(`:\d{13}\b`)
	move := func(text string) string {
		return unixMillis.ReplaceAllStringFunc(text, func(match string) string {
			ms, err := strconv.ParseInt(match[1:], 10, 64)
			fatal(t, err)
			return ":" + strconv.FormatInt(ms+ahead.Milliseconds(), 10)
		})
	}

	var batch store.Batch
	_, err := s.Load(t.Context(), func(entries []store.Entry) {
		for _, e := range entries {
			moved := store.Entry{Key: move(e.Key), Value: []byte(move(string(e.Value))), TTL: ahead}
			batch.Entries = append(batch.Entries, moved)
			if moved.Key != e.Key {
				batch.Entries = append(batch.Entries, store.Entry{Key: e.Key})
			}
		}
	})
	fatal(t, errors.Join(err, s.Write(t.Context(), batch), s.Close()))
}

func TestStore_ALeaseAndACooldownFromAClockThatWasAheadEndAfterTheirLength(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "leases.db")
	x := newStored(t, "file://"+path, map[string]int32{"capped": 1, "open": 0})

	banned := x.wantLease(open, http.StatusCreated)
	report := `{"result":"banned","cooldownSeconds":1}`
	r := x.api.send(http.MethodPost, "/v1/leases/"+banned.LeaseID+"/report", "", report)
	if r.status != http.StatusNoContent {
		t.Fatalf("the report got %+v", r)
	}
	x.wantLease(`{"selector":{"kind":"capped"},"ttlSeconds":1}`, http.StatusCreated)
	x.operator.kill(t)

	moveStoredTimes(t, file.New(path), 365*24*time.Hour)
	x.restart()

	for _, request := range []string{capped, open} {
		eventually.True(t, "a lease for "+request, func() bool {
			return x.api.lease("", request).status == http.StatusCreated
		})
	}
	x.awaitLog("the clock was ahead when the lease store was written", 1)
	if r := x.api.get("/v1/leases/" + banned.LeaseID); r.status != http.StatusOK || r.Epoch != banned.Epoch {
		t.Errorf("after the restart, %+v is %+v", banned, r)
	}
}
