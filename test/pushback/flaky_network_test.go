package pushback_test

import (
	"cmp"
	"context"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/transport"
	"github.com/egress-proxies/egress-proxies-operator/test/audit"
	"github.com/egress-proxies/egress-proxies-operator/test/flakyproxy"
)

// idleTime is how long the real transport keeps an unused connection.
const idleTime = 30 * time.Second

// flakyExits describes the exits of a world. The simulation has no probes, so no exit is dead or
// forges responses, and only rotating exits have a limited lifetime.
type flakyExits struct {
	flakyproxy.Profile
	seed uint64
	// connectFault, unless it is nil, returns a lasting fault of the new connections through an
	// address.
	connectFault func(address string) flakyproxy.ConnectFault
}

// flakyNetwork is a transport.Sender and a transport.Opener that reaches the sites through flaky
// exits. It keeps connections as the real transport does, because the address of a rotating
// endpoint belongs to the connection.
type flakyNetwork struct {
	*flakyExits
	sites   *sites
	members int
	// versions counts the pages that were served.
	versions atomic.Int64
	// firstVersions has the version with which each path was first served.
	firstVersions sync.Map

	mu sync.Mutex
	// random draws the addresses of a rotating endpoint.
	random    *rand.Rand
	byAddress map[string]*flakyproxy.Exit
	idle      map[connectionKey][]connection
	ahead     map[connectionKey]*aheadConnection
}

type connectionKey struct {
	proxy, id, host string
	owner           transport.Owner
	pool            transport.Pool
}

type connection struct {
	*flakyproxy.Exit
	key     connectionKey
	address string
	// idleSince is zero for a new connection.
	idleSince time.Time
}

// senderTo returns the simulated network through which a gateway or the retry loop reaches the sites.
func (s *setup) senderTo(sites *sites) transport.Sender {
	if s.unblocker != nil {
		return throughUnblocker{s.unblocker, sites}
	}
	if s.outage != nil {
		return &throughOutage{proxyOutage: s.outage, sites: sites, idle: map[string]int{}}
	}
	if s.flaky == nil {
		return sites
	}
	return &flakyNetwork{
		flakyExits: s.flaky, sites: sites, members: s.members, byAddress: map[string]*flakyproxy.Exit{}, idle: map[connectionKey][]connection{},
		ahead: map[connectionKey]*aheadConnection{}, random: rand.New(rand.NewPCG(s.flaky.seed, 8)),
	}
}

// rotates reports whether the list consists of one rotating endpoint, which gives each connection a
// new address.
func (s *setup) rotates() bool { return s.flaky != nil && s.flaky.Rotating }

func keyOf(host string, a *transport.Attempt) connectionKey {
	proxy, _, _ := strings.Cut(a.Proxy.Host, ".")
	return connectionKey{proxy, a.Exit, host, a.Owner, a.TakeFrom}
}

// isOpen reports whether the idle connection c can still be used.
func (n *flakyNetwork) isOpen(c connection) bool {
	ended := n.Rotating && c.Ended()
	return time.Since(c.idleSince) < idleTime && !ended
}

// acquire returns a connection that was opened ahead, or the most recent idle connection, or else
// one that still has to be opened.
func (n *flakyNetwork) acquire(host string, a *transport.Attempt) connection {
	n.mu.Lock()
	defer n.mu.Unlock()
	key := keyOf(host, a)
	if c, found := n.takeAheadLocked(key, a); found {
		return c
	}

	for a.Reuse && len(n.idle[key]) > 0 {
		last := len(n.idle[key]) - 1
		c := n.idle[key][last]
		n.idle[key] = n.idle[key][:last]
		if n.isOpen(c) {
			return c
		}
	}

	address := addressOf(a)
	if n.Rotating {
		// The site treats the new address like one of the members, so the same share of the
		// addresses is refused or exempt.
		address = fmt.Sprint(member(n.random.IntN(n.members)), "#", len(n.byAddress))
	}
	if n.byAddress[address] == nil {
		n.byAddress[address] = n.newExit(address)
	}
	return connection{Exit: n.byAddress[address], key: key, address: address}
}

// newExit creates the exit for an address. A member has the same speed in the crawls of the gateway
// and of the retry loop.
func (n *flakyNetwork) newExit(address string) *flakyproxy.Exit {
	number := uint64(crc32.ChecksumIEEE([]byte(address)))
	if strings.HasPrefix(address, vendorName) {
		return new(flakyproxy.Residential()).NewExit(n.seed, number, false)
	}
	degraded := rand.New(rand.NewPCG(number, n.seed)).Float64() < n.Degraded
	return n.NewExit(n.seed, number, degraded)
}

func (n *flakyNetwork) keep(c connection, pool transport.Pool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	c.idleSince = time.Now()
	c.key.pool = pool
	n.idle[c.key] = append(n.idle[c.key], c)
}

func (n *flakyNetwork) RoundTrip(ctx context.Context, req *message.Request, a *transport.Attempt) (*message.Response, *transport.Fault) {
	open, cut := context.WithCancel(ctx)
	c, seen := n.acquire(req.Host, a), auditedVisit(req, a, time.Now())
	body := &slowBody{open: open, stream: &stream{cut: cut}, user: a.User, exit: c.Exit, silence: n.Silence, keep: func() { n.keep(c, a.KeepIn) }}
	if !a.User.Attach(body.stream) {
		return nil, &transport.Fault{}
	}

	reused := !c.idleSince.IsZero()
	a.Reused = reused
	if !reused {
		if fault := n.connect(open, c, a, &tunnelUse{}); fault != nil {
			return nil, fault
		}
	}

	connected(a)
	waiting, cancel := context.WithTimeout(open, cmp.Or(a.ResponseTimeout, time.Hour))
	defer cancel()
	body.fault = c.NextResponse()
	r := n.exchange(waiting, c, req, body.fault, seen)

	switch {
	case r.drops && !reused: // a host that drops packets never accepts the connection
		sleep(open, a.ConnectTimeout)
		return nil, &transport.Fault{Cause: transport.TimedOut, Progress: transport.Connected}
	case waiting.Err() == context.DeadlineExceeded:
		return nil, &transport.Fault{Cause: transport.TimedOut, Progress: transport.Sent, Reused: reused}
	case r.refuses && !reused:
		return nil, &transport.Fault{Cause: transport.TunnelRefused, Status: http.StatusBadGateway, Progress: transport.Connected}
	case r.untrusted:
		return nil, &transport.Fault{Cause: transport.Untrusted, Progress: transport.Connected}
	case r.status == 0:
		return nil, &transport.Fault{Progress: transport.Sent, Reused: reused}
	}
	return n.respond(c, req, r, body), nil
}

// connect opens c, and records the attempt in use.
func (n *flakyNetwork) connect(ctx context.Context, c connection, a *transport.Attempt, use *tunnelUse) *transport.Fault {
	fault := c.NextConnection()
	if n.connectFault != nil {
		fault = cmp.Or(n.connectFault(c.address), fault)
	}

	use.address = c.address
	use.at = time.Now()
	use.failed = fault != flakyproxy.ConnectFault{}
	n.sites.noteTunnel(use)

	if use.failed {
		n.sites.log.ConnectionFailed(c.address)
	}
	takes := c.RoundTrip * 5 / 2
	if fault.Hangs {
		takes = n.Silence
	}

	switch {
	case !sleep(ctx, min(takes, a.ConnectTimeout)):
		return &transport.Fault{Progress: transport.Connected}
	case takes > a.ConnectTimeout:
		return &transport.Fault{Cause: transport.TimedOut, Progress: transport.Connected}
	case fault.Status != 0:
		return &transport.Fault{Cause: transport.TunnelRefused, Status: fault.Status, Progress: transport.Connected}
	case fault.Refused, fault.Hangs:
		return &transport.Fault{Progress: transport.Connected}
	}
	return nil
}

// exchange blocks until the head of the response arrives, or the connection is closed.
func (n *flakyNetwork) exchange(ctx context.Context, c connection, req *message.Request, fault flakyproxy.ResponseFault, seen audit.Visit) *rejection {
	if !sleep(ctx, c.RoundTrip/2) {
		return closed
	}
	if fault.Limit == 0 {
		n.sites.log.ConnectionFailed(c.address)
	}

	v, r := n.sites.arrive(c.address, req)
	r = n.sites.respond(ctx, v, r, seen)

	if r.drops && c.idleSince.IsZero() {
		return r
	}
	if fault.Limit == 0 || r.drops {
		sleep(ctx, n.Silence)
		return closed
	}
	if !sleep(ctx, r.delay+fault.Delay+c.RoundTrip/2) {
		return closed
	}
	return r
}

// versionOf returns the version of a page. One path in four has a new version with each response,
// and the other pages never change.
func (n *flakyNetwork) versionOf(path string) int64 {
	version := n.versions.Add(1)
	if crc32.ChecksumIEEE([]byte(path))%4 == 0 {
		return version
	}
	first, _ := n.firstVersions.LoadOrStore(path, version)
	return first.(int64)
}

// respond builds the response. Pages with an even version are sent without a length.
func (n *flakyNetwork) respond(c connection, req *message.Request, r *rejection, body *slowBody) *message.Response {
	head := message.Head{Status: r.status, Fields: r.with("Content-Type", "text/html").fields}
	switch {
	case r.status != http.StatusOK, req.Method == http.MethodHead:
	case req.Path == "/robots.txt":
		body.content = []byte(n.sites.robots)
		head.Length = int64(len(body.content))
	default:
		version := n.versionOf(req.Path)
		head.Fields = append(head.Fields, message.Field{Name: versionField, Value: fmt.Sprint(version)})
		body.content = pageContent(req.Path, fmt.Sprint(version))
		head.Length = pageBytes
		if version%2 == 0 {
			head.Length = message.Chunked
		}
	}

	n.sites.count(c.address, len(body.content))
	body.began = time.Now()
	body.stream.received.Add(headBytes)
	body.user.Received()
	return &message.Response{Head: head, Body: body}
}
