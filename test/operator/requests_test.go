package operator

import (
	"net/http"
	"path"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

// TestTheElectionsTimeoutIsItsOwn checks that the election's requests have a timeout, so that one
// hanging request does not lose the election. No other request may have that timeout, least of all
// a watch.
func TestTheElectionsTimeoutIsItsOwn(t *testing.T) {
	t.Parallel()
	const duration = 9 * time.Second // The election's requests may take a third of it.
	var elections atomic.Int32
	var watches sync.Map // the start time of each resource's open watch
	p := newWorld(t).startWith(interceptAPI(t, func(r *http.Request) func() {
		election, query, began := strings.Contains(r.URL.Path, "/leases"), r.URL.Query(), time.Now()
		if election {
			elections.Add(1)
		}
		if strings.HasSuffix(r.UserAgent(), "/leader-election") != election || query.Has("timeout") != election {
			t.Errorf("%s has the user agent %q", r.URL, r.UserAgent())
		}

		if !query.Has("watch") {
			return nil
		}
		resource := path.Base(r.URL.Path)
		watches.Store(resource, began)
		return func() { watches.CompareAndDelete(resource, began) }
	}), "--leader-elect", "--leader-election-lease-duration="+duration.String())

	p.eventually(t, "/v1/proxies", http.StatusOK)
	for _, resource := range []string{"proxies", "secrets"} {
		eventually.True(t, "an open watch of "+resource+" that is older than three timeouts", func() bool {
			began, ok := watches.Load(resource)
			return ok && time.Since(began.(time.Time)) > duration
		})
	}
	if elections.Load() < 3 {
		t.Errorf("%d requests of the election", elections.Load())
	}

	fatal(t, p.stop(t))
}
