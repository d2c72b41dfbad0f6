package embedded

import (
	"context"
	"fmt"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

const (
	// longList is how many proxies must be loaded before the start reports its progress.
	longList = 10_000
	// The first report is due after firstProgress, and another one after each progressInterval.
	firstProgress, progressInterval = time.Second, 5 * time.Second
	// loadingPoll is how often a report that is due waits for more proxies to be loaded.
	loadingPoll = 100 * time.Millisecond
)

// reportProgress shows that a start with a long list has not hung, until ctx ends. The start has
// begun at the time began.
func reportProgress(ctx context.Context, proxies *fleet.Store, began time.Time, notify func(string)) {
	for wait := firstProgress - time.Since(began); ; {
		select {
		case <-ctx.Done():
			return
		case <-time.After(wait):
		}

		wait = loadingPoll
		if proxies.Len() >= longList {
			all := proxies.Select("", nil)
			notify(fmt.Sprintf("Still starting: %d proxies are loaded, and %d have passed their probe.",
				len(all), countWorking(all)))
			wait = progressInterval
		}
	}
}

func countWorking(proxies []*fleet.Proxy) (working int) {
	for _, p := range proxies {
		if p.Withheld() == fleet.WithheldNot {
			working++
		}
	}
	return working
}
