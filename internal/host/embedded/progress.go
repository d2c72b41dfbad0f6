package embedded

import (
	"fmt"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

// The start reports its progress in each progressInterval, once longList proxies are loaded.
const progressInterval, longList = 5 * time.Second, 10_000

// reportProgress shows that a start with a long list has not hung, until stop is called.
func reportProgress(proxies *fleet.Store, notify func(string)) (stop func()) {
	stopped := make(chan struct{})
	go func() {
		for tick := time.Tick(progressInterval); ; {
			select {
			case <-stopped:
				return
			case <-tick:
			}

			if all := proxies.Select("", nil); len(all) >= longList {
				notify(fmt.Sprintf("Still starting: %d proxies are loaded, and %d have passed their probe.",
					len(all), countWorking(all)))
			}
		}
	}()
	return func() { stopped <- struct{}{} }
}

func countWorking(proxies []*fleet.Proxy) (working int) {
	for _, p := range proxies {
		if p.Withheld() == fleet.WithheldNot {
			working++
		}
	}
	return working
}
