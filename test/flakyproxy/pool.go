package flakyproxy

import (
	"cmp"
	"context"
	"math"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// IDMarker precedes the ID in a user name. A rotating endpoint keeps the exit of an ID for as long
// as that exit lives.
const IDMarker = "-id-"

// Options configure a Pool.
type Options struct {
	Profile
	Seed uint64
	// Site and Probe are the host:port of the crawled site and of the health checks.
	Site, Probe string
	// OtherHosts says what goes wrong with a connection to any other host:port. If nothing does,
	// the connection leads to Site, so no name is ever looked up. If OtherHosts is nil, the proxies
	// refuse those destinations.
	OtherHosts func(destination string) ConnectFault
	// Impostor is the host:port to which a forging exit connects instead of the destination. Every
	// second forging exit, beginning with the first, still connects to the real Probe.
	Impostor string
	// AccountLimit bounds the open sockets of all entries together, unless it is 0. Further
	// connections get the status 429.
	AccountLimit int64
	// Dial connects an exit to a host:port. By default, the connection comes from the address of
	// the exit, which needs Linux.
	Dial func(ctx context.Context, exit net.IP, address string) (net.Conn, error)
	// SharePort gives the entries different addresses in 127.97.0.0/16 and one socket, because a
	// long list would need too many file descriptors. That socket listens on every address, so the
	// process must have a network namespace of its own.
	SharePort bool
	// Observer can be nil.
	Observer Observer
}

// Observer is told about events of the exits that a site cannot see. The exits are identified by
// the names that Pool.ExitName returns. An Observer must be safe for concurrent use.
type Observer interface {
	// ConnectionFailed is called when a connection to any destination is refused, or begins to hang
	// before a response.
	ConnectionFailed(exit string)
	// ExitEnds is called once for each name, with the time at which its first address stops working.
	ExitEnds(exit string, at time.Time)
}

// Pool is the proxies of one list. Each speaks HTTP and SOCKS5 on a loopback port, and accepts any
// credentials. Its exits have addresses in 127.96.0.0/16.
type Pool struct {
	// All has the host:port of each entry, and Living leaves out the entries that are dead from the
	// start.
	All, Living []string

	o                                  Options
	exits, open, received, connections atomic.Int64

	mu   sync.Mutex
	byID map[string]*boundExit
	// names maps an address that has replaced an earlier one behind an ID to its exit's name.
	names map[string]string
}

// boundExit is an exit with the address that sites see.
type boundExit struct {
	*Exit
	address net.IP
}

// entry is one line of the list.
type entry struct {
	// exit is nil if the entry rotates or is dead.
	exit *boundExit
	// A dead entry either hangs or closes each connection.
	dead, hangs         bool
	forges, sparesProbe bool
}

// Start serves the proxies until ctx ends.
func Start(ctx context.Context, o Options) (*Pool, error) {
	if o.Dial == nil {
		o.Dial = dialFrom
	}

	p := &Pool{o: o, byID: map[string]*boundExit{}, names: map[string]string{}}
	var entries []entry
	for _, rank := range rand.New(rand.NewPCG(o.Seed, 0)).Perm(o.Entries) {
		entries = append(entries, p.newEntry(rank))
	}

	listen := p.listenOnOwnPorts
	if o.SharePort {
		listen = p.listenOnSharedPort
	}
	if err := listen(ctx, entries); err != nil {
		return nil, err
	}
	return p, nil
}

func dialFrom(ctx context.Context, exit net.IP, address string) (net.Conn, error) {
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: exit}}
	return dialer.DialContext(ctx, "tcp", address)
}

// SiteBytes returns how many bytes the proxies have passed to their clients, apart from those of
// health checks.
func (p *Pool) SiteBytes() int64 { return p.received.Load() }

// SiteConnections returns how many connections the exits have been asked for, apart from those of
// health checks.
func (p *Pool) SiteConnections() int64 { return p.connections.Load() }

// ExitName returns the name of the exit that has an address. All addresses that one ID has had are
// named after the first of them, because a client of the proxy cannot tell them apart.
func (p *Pool) ExitName(address string) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return cmp.Or(p.names[address], address)
}

// newEntry decides by rank whether an entry is dead, degraded or forging, so that every seed gives
// exactly the profile's shares.
func (p *Pool) newEntry(rank int) entry {
	if p.o.Rotating {
		return entry{}
	}

	living := p.o.Entries - share(p.o.Entries, p.o.Dead)
	if rank >= living {
		return entry{dead: true, hangs: rank%2 == 0}
	}

	degraded := rank >= living-share(living, p.o.Degraded)
	return entry{exit: p.newExit(degraded), forges: rank < share(living, p.o.Forging), sparesProbe: rank%2 == 0}
}

func share(total int, part float64) int { return int(math.Round(float64(total) * part)) }

// newExit returns an exit with a new name.
func (p *Pool) newExit(degraded bool) *boundExit {
	x := p.drawExit(degraded)
	if p.o.Observer != nil {
		p.o.Observer.ExitEnds(x.address.String(), x.Ends)
	}
	return x
}

func (p *Pool) drawExit(degraded bool) *boundExit {
	n := p.exits.Add(1)
	return &boundExit{p.o.NewExit(p.o.Seed, uint64(n), degraded), net.IPv4(127, 96, byte(n>>8), byte(n))}
}

func (p *Pool) exitFor(e entry, username string) *boundExit {
	if !p.o.Rotating {
		return e.exit
	}

	_, id, found := strings.Cut(username, IDMarker)
	if !found {
		return p.newExit(false)
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	switch last := p.byID[id]; {
	case last == nil:
		p.byID[id] = p.newExit(false)
	case last.Ended():
		p.byID[id] = p.drawExit(false)
		p.names[p.byID[id].address.String()] = cmp.Or(p.names[last.address.String()], last.address.String())
	}
	return p.byID[id]
}
