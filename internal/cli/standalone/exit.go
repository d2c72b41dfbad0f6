package standalone

import (
	"bytes"
	"context"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
)

// updatedComment marks the exit of a host behind NAT. Its address changes with each container, and with a laptop's network.
const updatedComment = " # epx up updates this address when it starts."

var updatedExit = regexp.MustCompile(`(?m)^[^#\n]*exit: "([^"\n]+)"}` + regexp.QuoteMeta(updatedComment))

// updateExit puts this host's address into the marked exit of the providers file. It does not fail, because the other providers
// work without that exit, and the operator reports a file that cannot be read. The caller holds the lock.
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
		fmt.Fprintf(s.Notes, "Warning: this host's address is now %s, and the local provider's exit could not be changed to it: %v.\n", preferred, err)
		return
	}
	fmt.Fprintf(s.Notes, "This host's address has changed, so the local provider's exit is now %s.\n", preferred)
	if s.state.ProvidersDigest == digest(before) {
		s.state.ProvidersDigest = digest(after)
	}
}

// withExit returns a providers file in which preferred replaces the marked exit, if the host no longer has that address.
func withExit(file []byte, all []netip.Addr, preferred netip.Addr) []byte {
	match := updatedExit.FindSubmatchIndex(file)
	if match == nil || !preferred.IsValid() {
		return file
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
