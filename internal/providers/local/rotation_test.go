//go:build linux

package local_test

import (
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider/providertest"
	"github.com/egress-proxies/egress-proxies-operator/internal/providers/local"
)

// replacements creates three instances in a pool of five addresses and replaces them in a fixed
// order. It calls next to get the provider for each call, and returns the last byte of each
// replacement's exit address.
func (w *world) replacements(next func() *local.Provider) (exits []string) {
	w.t.Helper()
	first, _ := w.created(next(), w.request())
	w.created(next(), w.request())
	ref, _ := w.created(next(), w.request())
	replace := func() {
		w.deleted(next(), ref)
		created, inst := w.created(next(), w.request())
		ref, exits = created, append(exits, inst.ExitAddress[strings.LastIndex(inst.ExitAddress, ".")+1:])
	}
	replace()
	w.deleted(next(), first)
	for range 4 {
		replace()
	}
	return exits
}

// Unused slots come first. Slot 1 was taken before slot 3 but released after it, and slot 2 stays
// in use.
var leastRecentlyUsed = []string{"4", "5", "3", "1", "4"}

func TestCreate_TakesTheLeastRecentlyUsedSlot(t *testing.T) {
	t.Parallel()
	w := newWorld(providertest.Go(t))
	w.shrink(5)
	p := w.provider()
	if got := w.replacements(func() *local.Provider { return p }); !slices.Equal(got, leastRecentlyUsed) {
		t.Errorf("the replacements got the exits %v, want %v", got, leastRecentlyUsed)
	}
}

func TestCreate_RemembersUsedSlotsAcrossRestarts(t *testing.T) {
	t.Parallel()
	w := newWorld(providertest.Go(t))
	w.shrink(5)
	w.provider() // creates the state directory

	// The content is damaged on purpose: it must be ignored and overwritten.
	if err := unix.Setxattr(w.dir, "user.egress-proxies.exits", []byte("\xff not an address"), 0); err != nil {
		t.Skipf("the file system has no extended attributes: %v", err)
	}
	if got := w.replacements(w.provider); !slices.Equal(got, leastRecentlyUsed) {
		t.Errorf("the replacements got the exits %v, want %v", got, leastRecentlyUsed)
	}
}

func TestCreate_DoesNotReuseTheSlotOfAVanishedInstance(t *testing.T) {
	t.Parallel()
	w := newWorld(providertest.Go(t))
	p := w.provider()
	ref, before := w.created(p, w.request())
	w.vanish(ref.ID)
	if _, after := w.created(p, w.request()); after.ExitAddress == before.ExitAddress {
		t.Errorf("both instances got the exit %s", after.ExitAddress)
	}
}
