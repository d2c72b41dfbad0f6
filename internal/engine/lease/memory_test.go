package lease

import (
	"fmt"
	"runtime"
	"testing"
	"weak"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

// Every Managed Proxy changes its lease key when it gets an instance, so whatever is kept for old
// keys is kept for a whole fleet.
func TestLedger_FreesTheSnapshotsOfReplacedAndDeletedProxies(t *testing.T) {
	f := newFixture(t)
	const proxies = 40
	for i := range proxies {
		f.put(fmt.Sprint(i))
	}
	f.acquire(t, ask(""))

	var old []weak.Pointer[fleet.Proxy]
	for i := range proxies / 2 {
		n := fmt.Sprint(i)
		old = append(old, weak.Make(f.fleet.Get(name(n))))
		if i%2 == 0 {
			f.put(n, attempt(2))
		} else {
			f.fleet.Remove(name(n), "uid-"+n)
		}
	}

	f.acquire(t, ask(""))
	runtime.GC()
	kept := 0
	for _, p := range old {
		if p.Value() != nil {
			kept++
		}
	}

	if kept > 0 {
		t.Errorf("%d of %d old snapshots are still in memory", kept, len(old))
	}
	runtime.KeepAlive(f)
}
