package standalone

import (
	"bytes"
	"context"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
)

// updatedComment marks the exit of a host behind NAT. Its address changes with each container, and
// with a laptop's network.
const updatedComment = " # epx up updates this address when it starts."

// poolHeading begins the pool that poolOf writes.
const poolHeading = "    # Each item is one exit. Enable a private address only if it has a public address of its own, and an IPv6\n" +
	"    # address only if your sites have IPv6.\n    pool:\n"

var (
	generatedItem = regexp.MustCompile(`    (# )?- \{listen: 127\.80\.\d+\.\d+, exit: "([^"\n]+)"}\n`)
	// generatedPool does not match if an indented line follows, which the user has added.
	generatedPool = regexp.MustCompile(`(` + regexp.QuoteMeta(poolHeading) + `(?:` +
		generatedItem.String() + `)+)\n*(?:[^\s#]|\z)`)
)

var updatedExit = regexp.MustCompile(`(?m)^[^#\n]*exit: "([^"\n]+)"}` + regexp.QuoteMeta(updatedComment))

// updateExit puts this host's address into the marked exit of the providers file. It does not fail,
// because the other providers work without that exit, and the operator reports a file that cannot
// be read. The caller holds the lock.
func (s *supervisor) updateExit(ctx context.Context) {
	before, err := s.dir.ReadProviders(ctx)
	if err != nil {
		return
	}

	all, preferred := hostAddresses(ctx)
	after := withExit(before, all, preferred)
	if bytes.Equal(before, after) {
		return
	}
	if err := s.dir.ReplaceProviders(before, after); err != nil {
		fmt.Fprintf(s.Notes,
			"Warning: this host's address is now %s, and the local provider's exit could not be changed to it: %v.\n",
			preferred, err)
		return
	}

	fmt.Fprintf(s.Notes, "This host's address is now %s, so the local provider's exits in %s were updated.\n",
		preferred, s.dir.Providers())
	if s.state.ProvidersDigest == digest(before) {
		s.state.ProvidersDigest = digest(after)
	}
}

// withExit returns a providers file in which preferred replaces the marked exit, if the host no
// longer has that address. A file without the mark is left to withPool.
func withExit(file []byte, all []netip.Addr, preferred netip.Addr) []byte {
	match := updatedExit.FindSubmatchIndex(file)
	switch {
	case !preferred.IsValid():
		return file
	case match == nil:
		return withPool(file, all, preferred)
	}

	from, to := match[2], match[3]
	exit, err := netip.ParseAddr(string(file[from:to]))

	// The operator rejects a pool that has an exit twice.
	inUse := regexp.MustCompile(`(?m)^[^#\n]*(exit|listen): "?` + regexp.QuoteMeta(preferred.String()) + `\b`)
	if err != nil || slices.Contains(all, exit) || inUse.Match(file) {
		return file
	}
	return slices.Concat(file[:from], []byte(preferred.String()), file[to:])
}

// withPool returns a providers file with this host's pool in place of one that was generated for
// the public addresses of another host. A host whose default route still has an address of the file
// is the same host, and its public addresses may only be late.
func withPool(file []byte, all []netip.Addr, preferred netip.Addr) []byte {
	match := generatedPool.FindSubmatchIndex(file)
	if match == nil {
		return file
	}

	from, to := match[2], match[3]
	var exits []netip.Addr
	for _, item := range generatedItem.FindAllSubmatch(file[from:to], -1) {
		address, _ := netip.ParseAddr(string(item[2]))
		if address == preferred {
			return file
		}
		if len(item[1]) == 0 {
			exits = append(exits, address)
		}
	}

	// Without its mark, a private exit is one that the user wants to keep.
	if !slices.ContainsFunc(exits, isPublic) || slices.ContainsFunc(exits, func(a netip.Addr) bool {
		return slices.Contains(all, a)
	}) {
		return file
	}
	pool, _ := poolOf(all, preferred)
	return slices.Concat(file[:from], []byte(pool), file[to:])
}
