package kvm

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/digitalocean/go-libvirt"

	"github.com/egress-proxies/egress-proxies-operator/internal/providers/kvm/session"
)

// The values of Config.AddressSources, which name the ways to look up a guest's IP address.
const (
	sourceLease = "lease"
	sourceAgent = "agent"
	sourceARP   = "arp"
)

const (
	// sourceLimit is the timeout for a query to one address source. A guest that is still booting
	// has no agent that could respond.
	sourceLimit = 3 * time.Second
	// agentPatience is the total time that the domains of one ListByTag call may wait for a free slot to
	// query their guest agents. Get, which reads a single domain, waits for sourceLimit instead.
	agentPatience = 10 * time.Second
	// agentSeconds is how long the libvirt daemon itself waits for a response from a guest agent.
	agentSeconds = 2
)

// lookup finds the IP addresses of one host's domains. It reads the DHCP leases of each network
// only once, because one call returns the leases of all guests.
type lookup struct {
	host   *host
	config *Config

	mu       sync.Mutex
	networks map[string]*leases
	// patience returns the context that limits the wait for a slot to query a guest agent. Its
	// timeout starts at the first call and is shared by all domains of this lookup.
	patience func() context.Context
}

// newLookup returns a lookup that can be used until ctx ends. limit is the total time to wait for
// slots to query guest agents.
func newLookup(ctx context.Context, h *host, c *Config, limit time.Duration) *lookup {
	return &lookup{host: h, config: c, patience: sync.OnceValue(func() context.Context {
		patience, cancel := context.WithTimeout(ctx, limit)
		context.AfterFunc(ctx, cancel)
		return patience
	})}
}

// errUnasked means that no IP address was found for a domain, and that a source that might know the
// address could not be queried.
var errUnasked = errors.New("its address could not be queried")

// leases holds the DHCP leases of one libvirt network, keyed by MAC address, with the newest lease
// first.
type leases struct {
	once sync.Once
	of   map[string][]netip.Addr
	err  error
}

// of returns the IP address of a domain, or the zero value if the domain has none. A source that
// fails is skipped, because the next source may know the address. of returns an error if the host
// does not respond at all. It returns errUnasked if no source knows an address and some source
// could not be queried for a reason unrelated to the guest.
func (l *lookup) of(ctx context.Context, f *found) (netip.Addr, error) {
	var unasked error
	for _, source := range l.config.AddressSources {
		var found []netip.Addr
		var err error
		switch source {
		case sourceLease:
			if found, err = l.leased(ctx, f); err != nil {
				unasked = errUnasked
			}
		case sourceAgent:
			if err := l.host.agents.take(l.patience(), f.uuid()); err != nil {
				if errors.Is(err, errCrowded) {
					unasked = errUnasked
				}
				continue
			}
			found, err = l.interfaces(ctx, f, libvirt.DomainInterfaceAddressesSrcAgent, func() {
				l.host.agents.release(f.uuid())
			})
		default:
			found, err = l.interfaces(ctx, f, libvirt.DomainInterfaceAddressesSrcArp, func() {})
		}

		if ctx.Err() != nil {
			return netip.Addr{}, context.Cause(ctx)
		}
		if err != nil && session.Lost(err) {
			return netip.Addr{}, err
		}
		if ip := choose(found, l.config.AddressFamily); ip.IsValid() {
			return ip, nil
		}
	}
	return netip.Addr{}, unasked
}

// choose returns the first global unicast address of the given family. If family is empty, it
// prefers IPv4 to IPv6.
func choose(all []netip.Addr, family string) netip.Addr {
	fit := func(want func(netip.Addr) bool) netip.Addr {
		for _, ip := range all {
			if ip.IsGlobalUnicast() && want(ip) {
				return ip
			}
		}
		return netip.Addr{}
	}
	if family != "ipv6" {
		if ip := fit(netip.Addr.Is4); ip.IsValid() || family == "ipv4" {
			return ip
		}
	}
	return fit(netip.Addr.Is6)
}

func (l *lookup) leased(ctx context.Context, f *found) ([]netip.Addr, error) {
	network := cmp.Or(f.record.Network, l.host.config.Network)
	if network == "" {
		return nil, nil
	}

	l.mu.Lock()
	if l.networks == nil {
		l.networks = map[string]*leases{}
	}

	n := l.networks[network]
	if n == nil {
		n = &leases{}
		l.networks[network] = n
	}
	l.mu.Unlock()
	n.once.Do(func() { n.of, n.err = l.readLeases(ctx, network) })
	return n.of[strings.ToLower(f.record.MAC)], n.err
}

func (l *lookup) readLeases(ctx context.Context, network string) (map[string][]netip.Addr, error) {
	ctx, cancel := context.WithTimeout(ctx, sourceLimit)
	defer cancel()

	all, err := ask(ctx, l.host, "NetworkGetDhcpLeases", func(api session.API) ([]libvirt.NetworkDhcpLease, error) {
		n, err := api.NetworkLookupByName(network)
		if err != nil {
			return nil, err
		}
		all, _, err := api.NetworkGetDhcpLeases(n, nil, 1, 0)
		return all, err
	})
	if err != nil {
		return nil, err
	}

	// Sort the newest lease first. A guest may have requested several leases, and the leases of a
	// deleted guest remain until they expire.
	slices.SortStableFunc(all, func(a, b libvirt.NetworkDhcpLease) int {
		switch {
		case a.Expirytime > b.Expirytime:
			return -1
		case a.Expirytime < b.Expirytime:
			return 1
		}
		return 0
	})

	out := map[string][]netip.Addr{}
	for _, lease := range all {
		ip, err := netip.ParseAddr(lease.Ipaddr)
		if err != nil || len(lease.Mac) == 0 {
			continue
		}
		mac := strings.ToLower(lease.Mac[0])
		out[mac] = append(out[mac], ip.Unmap())
	}
	return out, nil
}

// interfaces queries the addresses of the domain's network interfaces and returns the addresses of
// the interface that this provider created. It calls done when the daemon has responded, even if
// that is long after the query timed out.
func (l *lookup) interfaces(
	ctx context.Context, f *found, source libvirt.DomainInterfaceAddressesSource, done func(),
) ([]netip.Addr, error) {
	ctx, cancel := context.WithTimeout(ctx, sourceLimit)
	defer cancel()

	const idle, running, given = 0, 1, 2
	var state atomic.Int32
	all, err := ask(ctx, l.host, "DomainInterfaceAddresses", func(api session.API) ([]libvirt.DomainInterface, error) {
		if !state.CompareAndSwap(idle, running) {
			return nil, context.Canceled
		}
		defer done()
		return api.DomainInterfaceAddresses(f.domain, uint32(source), 0) //nolint:gosec // libvirt's enum values are small and not negative
	})

	if state.CompareAndSwap(idle, given) {
		done() // the query was never sent
	}
	if err != nil {
		return nil, err
	}

	var out []netip.Addr
	for _, i := range all {
		if len(i.Hwaddr) == 0 || !strings.EqualFold(i.Hwaddr[0], f.record.MAC) {
			continue
		}
		for _, a := range i.Addrs {
			if ip, err := netip.ParseAddr(a.Addr); err == nil {
				out = append(out, ip.Unmap())
			}
		}
	}
	return out, nil
}
