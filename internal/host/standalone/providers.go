package standalone

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/atomicfile"
)

// maxExits is the most items that the local provider's pool may have.
const maxExits = 4096

func digest(data []byte) string {
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:])
}

// writeProviders writes a providers file unless there is one, whose paths and exit it then updates.
// It first lets a running epx create provider finish.
func (s *supervisor) writeProviders(ctx context.Context) error {
	unlock, err := s.dir.LockProviders(ctx, s.Notes)
	if err != nil {
		return err
	}
	defer unlock()

	if err := s.followMove(ctx); err != nil {
		return err
	}

	if _, err := os.Lstat(s.dir.Providers()); err == nil {
		s.updateExit(ctx)
		return s.adoptProviders(ctx)
	} else if !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	text, note := firstProviders(ctx, s.dir, s.state.Demo)
	s.state.ProvidersDigest = digest(text)
	if err := atomicfile.WriteExclusive(s.dir.Providers(), text); err != nil {
		return err
	}
	fmt.Fprintf(s.Notes, "%s\nFor more exits, run epx create provider or epx import.\n", note)
	return nil
}

// adoptProviders gives a file from before the first start the exits of this start, if its local
// provider is still as generated. epx create provider cannot know whether a demo will follow.
func (s *supervisor) adoptProviders(ctx context.Context) error {
	before, err := s.dir.ReadProviders(ctx)
	if err != nil || s.dir.hasObjects() {
		return nil //nolint:nilerr // the operator reports a file that cannot be read
	}

	text, note := firstProviders(ctx, s.dir, s.state.Demo)
	other, _ := firstProviders(ctx, s.dir, !s.state.Demo)
	rest, generated := bytes.CutPrefix(before, other)
	switch {
	case generated && !bytes.HasPrefix(rest, []byte(" ")): // An indented line would continue the local provider.
		fmt.Fprintln(s.Notes, note)
		return s.dir.ReplaceProviders(before, append(text, rest...))
	case s.state.Demo && !bytes.HasPrefix(before, text):
		fmt.Fprintf(s.Notes, "The demo uses the providers in %s instead of its own 62 exits.\n", s.dir.Providers())
	}
	return nil
}

// firstProviders returns the providers file of a new data directory, and a note about its exits.
func firstProviders(ctx context.Context, dir Dir, demo bool) (text []byte, note string) {
	pool, note := "    allowDestinations: [127.0.0.0/8]\n    pool:\n    - listen: 127.0.81.0/26\n", "The demo has 62 exits on loopback addresses, which reach only this host."
	if !demo {
		pool, note = poolOf(hostAddresses(ctx))
	}
	return []byte(providersText(dir, pool)), note
}

func providersText(dir Dir, pool string) string {
	return `# The providers that create proxies. The operator reloads this file when you save it.
# Add a cloud with epx create provider, or a hypervisor as docs/providers/kvm.md describes.
providers:
# A process on this host for each Proxy: docs/providers/local.md.
- name: local
  type: local
  local:
    # Do not change host or stateDir while proxies exist.
    host: localhost
    stateDir: ` + strconv.Quote(dir.path(proxiesDir)) + "\n" + pool
}

// hostAddresses returns the addresses from which this host could reach a site, and the IPv4 address
// of its default route.
func hostAddresses(ctx context.Context) (all []netip.Addr, preferred netip.Addr) {
	interfaces, _ := net.Interfaces() // Without them, the note says that no address was found.
	for _, i := range interfaces {
		addresses, _ := i.Addrs()
		for _, a := range addresses {
			if p, err := netip.ParsePrefix(a.String()); err == nil &&
				i.Flags&net.FlagUp != 0 && p.Addr().IsGlobalUnicast() {
				all = append(all, p.Addr())
			}
		}
	}

	// Connecting a UDP socket only looks up the route, and sends nothing.
	if conn, err := (&net.Dialer{}).DialContext(ctx, "udp4", "198.51.100.1:9"); err == nil {
		local, _ := netip.ParseAddrPort(conn.LocalAddr().String())
		preferred = local.Addr()
		_ = conn.Close()
	}
	return all, preferred
}

func isPublic(a netip.Addr) bool {
	return a.IsGlobalUnicast() && !a.IsPrivate() && !netip.MustParsePrefix("100.64.0.0/10").Contains(a)
}

// poolOf returns the local provider's pool for a host's addresses, and a note for the user. Each
// public IPv4 address is an exit. Private ones normally share one public address through NAT, and
// an IPv6 exit cannot reach sites that have only IPv4, so those are used only if the host has
// nothing better. The others are written as comments.
func poolOf(all []netip.Addr, preferred netip.Addr) (pool, note string) {
	slices.SortFunc(all, netip.Addr.Compare)
	all = slices.Compact(all)
	all = all[:min(len(all), maxExits)]
	var exits []netip.Addr
	for _, usable := range []func(netip.Addr) bool{
		func(a netip.Addr) bool { return a.Is4() && isPublic(a) },
		func(a netip.Addr) bool { return a == preferred },
		isPublic,
	} {
		if len(exits) == 0 {
			exits = slices.DeleteFunc(slices.Clone(all), func(a netip.Addr) bool { return !usable(a) })
		}
	}

	pool = poolHeading
	if len(exits) == 0 {
		pool += "    - {listen: 127.80.0.1} # This exit reaches only this host.\n"
	}

	listen, names := netip.MustParseAddr("127.80.0.1"), []string{}
	for _, a := range all {
		listen = listen.Next()
		item := fmt.Sprintf("- {listen: %s, exit: %q}", listen, a.String())
		if !slices.Contains(exits, a) {
			item = "# " + item
		} else if !isPublic(a) {
			item += updatedComment
		}
		pool += "    " + item + "\n"
		names = append(names, a.String())
	}

	if len(names) > 8 {
		names = append(names[:8], fmt.Sprintf("and %d more", len(all)-8))
	}
	switch {
	case len(exits) == 0:
		return pool, "This host has no address with a route to the internet, so the local provider has no usable exit."
	case len(exits) == 1:
		return pool,
			fmt.Sprintf("This host's addresses (%s) give 1 exit, so a pool of the local provider can have 1 proxy.",
				strings.Join(names, ", "))
	}
	return pool, fmt.Sprintf("This host's addresses (%s) give %d exits.", strings.Join(names, ", "), len(exits))
}
