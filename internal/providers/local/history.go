package local

import (
	"cmp"
	"maps"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sys/unix"
)

const (
	// historyAttribute is the extended attribute of the state directory that lists the most
	// recently used exits, oldest first. It is not a file, so that the directory is empty when no
	// instance exists.
	historyAttribute = "user.egress-proxies.exits"
	// maxHistoryBytes keeps the attribute within the one 4 KiB block that ext4 has for all
	// attributes of a directory.
	maxHistoryBytes = 3072
)

// history records the order in which exit addresses were last used. Memory holds all of it. The
// most recent part is also stored with the state directory, for the next operator process or the
// provider that replaces this one after a reload. Storage errors are ignored: they can only make an
// exit come back sooner, and must not fail a creation or deletion.
//
// Callers hold the state directory's exclusive lock.
type history struct {
	mu sync.Mutex
	// lastUse maps an exit address to the value that the counter uses had when the address was last
	// used.
	lastUse map[netip.Addr]uint64
	uses    uint64
	// stored is the value of the extended attribute when this provider last read or wrote it.
	stored string
}

// order returns a sequence number for each exit address that has been used. A higher number means a
// more recent use.
func (h *history) order(folder *os.Root) map[netip.Addr]uint64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	if dir, err := folder.Open("."); err == nil {
		h.load(dir)
		_ = dir.Close()
	}
	return maps.Clone(h.lastUse)
}

// use records exit as the most recently used exit address.
func (h *history) use(folder *os.Root, exit netip.Addr) {
	h.mu.Lock()
	defer h.mu.Unlock()

	dir, err := folder.Open(".")
	if err != nil {
		h.note(exit)
		return
	}
	defer dir.Close() //nolint:errcheck // a directory handle has no buffered writes to lose
	h.load(dir)
	h.note(exit)
	h.store(dir)
}

func (h *history) note(exit netip.Addr) {
	if h.lastUse == nil {
		h.lastUse = map[netip.Addr]uint64{}
	}
	h.uses++
	h.lastUse[exit] = h.uses
}

// load reads the directory's extended attribute and, if another provider has changed it, adds its
// exit addresses to the history.
func (h *history) load(dir *os.File) {
	buf := make([]byte, maxHistoryBytes)
	n, err := unix.Fgetxattr(int(dir.Fd()), historyAttribute, buf)
	if err != nil || string(buf[:n]) == h.stored {
		return
	}

	h.stored = string(buf[:n])
	for field := range strings.FieldsSeq(h.stored) {
		if exit, err := netip.ParseAddr(field); err == nil {
			h.note(exit)
		}
	}
}

func (h *history) store(dir *os.File) {
	newestFirst := slices.SortedFunc(maps.Keys(h.lastUse), func(a, b netip.Addr) int {
		return cmp.Compare(h.lastUse[b], h.lastUse[a])
	})
	text := ""
	for _, exit := range newestFirst {
		longer := exit.String() + " " + text
		if len(longer) > maxHistoryBytes {
			break
		}
		text = longer
	}

	if unix.Fsetxattr(int(dir.Fd()), historyAttribute, []byte(text), 0) == nil {
		h.stored = text
	}
}
