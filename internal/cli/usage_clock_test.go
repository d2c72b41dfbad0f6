//go:build unix

package cli

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-logr/logr"
	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/keeper"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/usage"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/store/file"
)

// storeUsage leaves the usage store of a gateway that has served a request for site at a past time.
// It uses a bubble, because the file dates the expiry of its entries by the process's own clock.
func storeUsage(t *testing.T, path, site string, at time.Time) {
	synctest.Test(t, func(t *testing.T) {
		<-time.After(time.Until(at))
		archive := usage.NewArchive(clock.RealClock{}, logr.Discard())
		k := keeper.New(keeper.Options{
			Store: file.New(path), Clock: clock.RealClock{},
			Parts: []keeper.Part{{Content: archive, Every: time.Second}},
		})

		ctx, stop := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() { ended <- k.Start(ctx) }()
		synctest.Wait()

		archive.Add("default", site, "default/list", usage.Figures{Connections: 1})
		stop()
		if err := <-ended; err != nil {
			t.Fatal(err)
		}
	})
}

// The history is 40 days old, which epx serve cannot tell from a clock that is 40 days ahead.
func TestServe_KeepsTheUsageThroughAStartWithAClockThatIsAhead(t *testing.T) {
	r := newCostRig(t)
	r.serveUntilKilled(t)() // This creates the data directory.
	stored := filepath.Join(r.dir, "data", "leases.db.usage")
	if err := os.RemoveAll(stored); err != nil {
		t.Fatal(err)
	}
	storeUsage(t, stored, "earlier.test", time.Now().AddDate(0, 0, -40))

	kill := r.serveUntilKilled(t)
	expect(t, r.epx(t.Context(), "run", "--inspect", "--", "sh", "-c", fetchPages(1)), 0)
	expect(t, r.epx(t.Context(), "down"), 0) // Unlike a kill, this saves what the start has changed.
	kill()

	r.serveUntilKilled(t)
	expect(t, r.epx(t.Context(), "usage", "--since=41d"), 0, "earlier.test", "shop.test")
}
