package crash

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/digitalocean/go-libvirt"
	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/providertest"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/registry"
	"github.com/egress-proxies/egress-proxies-operator/internal/providers/kvm"
	"github.com/egress-proxies/egress-proxies-operator/internal/providers/kvm/libvirttest"
	"github.com/egress-proxies/egress-proxies-operator/internal/providers/kvm/session"
)

const (
	hostA = "hv-a"
	hostB = "hv-b"
	// lockWait is how long a daemon may continue with a call whose caller has disconnected.
	lockWait = 30 * time.Second
)

var (
	// Both hosts have this base image, and next to it the marker that gives the size of a disk made
	// from it.
	imageSum   = strings.Repeat("0f", 32)
	baseVolume = "epx-base-" + imageSum + ".001772366400.00000001.raw"
	baseMarker = baseVolume + ".ready"

	zoneHosts = map[string]string{"": hostA, "zone-a": hostA, "zone-b": hostB}
)

// hypervisors are two hosts with a libvirt daemon each. Mutating calls are effects.
type hypervisors struct {
	w       *world
	daemons map[string]*daemon
	current *process
	all     []*process
	hook    func(op string, ref provider.Ref) providertest.Fault
	// randomCall limits the hook to one random call of each creation or deletion.
	randomCall bool
	stall      *stall
	// amid makes a call in flight arrive before the nth later effect. With 0, the call arrives when
	// it is due.
	amid int

	// disturbed is set once a call has arrived late, a process has been paused, or the test has
	// undefined a domain.
	disturbed bool

	mu          sync.Mutex
	late        []*arrival
	on          map[guestKey]*guest
	up          map[string]guestKey // by address
	leases      int
	unreachable map[string]bool   // hosts that cannot be reached
	makers      map[string]string // maps a volume prefix to its domain's UUID
	callLog     []string
}

// hypervisor is what a world needs from a host's daemon: connections for operators, the current domains
// and volumes, and ways for the test to change them. It is a libvirttest.Daemon or a realHost.
type hypervisor interface {
	Dial() (net.Conn, error)
	Speak(net.Conn) (session.API, error)
	Domains() []libvirttest.Entry
	Volumes() []string
	Volume(name string) (content []byte, ok bool)
	Set(name string, state libvirt.DomainState, reason int32) bool
	Undefine(name string) bool
	Restart()
	AddVolume(name string, capacity uint64)
	RemoveVolume(name string)
	Lease(libvirt.NetworkDhcpLease)
}

// daemon is a host's libvirt daemon, with the additional state that the test keeps about it.
type daemon struct {
	hypervisor
	real      bool // a real libvirt, which needs no daemonSide
	mu        sync.Mutex
	transient map[string]bool   // by UUID: domains that end when they are switched off
	sizes     map[string]uint64 // the sizes of the uploaded volumes
	failStart bool
	torn      bool // the next upload aborts halfway
}

type guestKey struct{ host, uuid string }

// guest is a running domain.
type guest struct {
	since time.Time
	ip    string
}

// arrival is a call in flight whose caller no longer waits for it.
type arrival struct {
	due    time.Time
	before int // if positive, counts down the effects until it arrives
	what   string
	op     string
	ref    provider.Ref
	makes  bool // it creates a domain or a volume
	do     func() error
}

// onKVM returns the backend that runs the kvm provider against in-memory daemons.
func onKVM() backendKind {
	return onHosts("hypervisors", func(string) *daemon { return &daemon{hypervisor: libvirttest.NewDaemon()} })
}

// onHosts returns the backend that runs the kvm provider against the given daemons.
func onHosts(name string, of func(host string) *daemon) backendKind {
	return backendKind{name, []visibility{
		{name: "at once", bySteps: true},
		{name: "calls arrive late", late: callTimeout - time.Second, bySteps: true},
		{name: "calls arrive as late as they can", late: callTimeout + lockWait - time.Second, bySteps: true},
	}, func(w *world) backend {
		c := &hypervisors{
			w: w, daemons: map[string]*daemon{}, on: map[guestKey]*guest{}, up: map[string]guestKey{}, unreachable: map[string]bool{},
			makers: map[string]string{}, randomCall: w.vis.chance,
		}
		for _, host := range []string{hostA, hostB} {
			d := of(host)
			d.transient, d.sizes = map[string]bool{}, map[string]uint64{}
			d.AddVolume(baseVolume, 1<<20)
			d.AddVolume(baseMarker, 1<<20)
			c.daemons[host] = d
		}
		return c
	}}
}

// passive hides the fake clock's timers from the provider's background work. Connections are then
// checked in real time. Otherwise they would be declared dead whenever the fake clock jumps.
type passive struct{ clock.PassiveClock }

func (c *hypervisors) provider(w *world) provider.Provider {
	config := fmt.Sprintf("hosts: [{name: %s, socket: /run/a}, {name: %s, socket: /run/b}]\n", hostA, hostB) +
		fmt.Sprintf("images:\n  debian: {url: \"http://images.invalid/debian.raw\", sha256: %q, format: raw}\n", imageSum) +
		"machineTypes:\n  small: {vcpus: 1, memoryMiB: 64, diskGiB: 1, domainType: qemu, machine: pc}\n" +
		"clients: [192.0.2.0/24]\naddressSources: [lease]\n"
	block, err := registry.ParseBlock(kvm.Type, []byte(config))
	w.must(err)

	window := w.window()
	window.Clock = passive{window.Clock}
	e := &process{c: c}
	e.kvm, err = kvm.NewWithSeams(provider.Options{Name: entry, Block: block, Owner: owner, Window: window}, kvm.Seams{
		Dial: func(h kvm.HostConfig) func(context.Context) (net.Conn, error) {
			return func(context.Context) (net.Conn, error) { return c.daemons[h.Name].Dial() }
		},
		Speak: func(h kvm.HostConfig) func(net.Conn) (session.API, error) { return e.speak(h.Name) },
	})
	w.must(err)
	e.Provider = e.kvm

	// The connections of earlier processes still check in real time whether they are alive.
	c.mu.Lock()
	c.current = e
	c.mu.Unlock()
	c.all = append(c.all, e)
	return e
}

func (c *hypervisors) OnCall(hook func(op string, ref provider.Ref) providertest.Fault) {
	c.hook = hook
}

func (*hypervisors) id(zone, name string) string {
	return "hosts/" + zoneHosts[zone] + "/domains/" + name
}

func (*hypervisors) placement(zone string) *v1alpha1.Placement {
	return &v1alpha1.Placement{Zone: zoneHosts[zone], MachineType: "small", Image: "debian"}
}

func (c *hypervisors) close() {
	for _, e := range c.all {
		_ = e.kvm.Close()
	}
}

func (c *hypervisors) unread(zone string, unread bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.unreachable[zoneHosts[zone]] = unread
}

func (c *hypervisors) InFlight() int {
	c.settle()
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.late)
}

func (c *hypervisors) history() []string { return c.callLog }

// settle delivers the late calls that are due, and boots the guests.
func (c *hypervisors) settle() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for {
		next := -1
		for i, a := range c.late {
			if !a.due.After(c.w.clock.Now()) && (next < 0 || a.due.Before(c.late[next].due)) {
				next = i
			}
		}
		if next < 0 {
			break
		}
		c.arrive(next, c.late[next].due)
	}
	c.boot(c.w.clock.Now())
}

// arrive delivers a call in flight to its daemon. The caller must hold mu.
func (c *hypervisors) arrive(i int, now time.Time) {
	a := c.late[i]
	c.late, c.disturbed = slices.Delete(c.late, i, i+1), true
	c.boot(now)
	c.logCall(now, "late: "+a.what, a.do())
	c.boot(now)
}

// deliverBeforeEffect delivers the calls in flight that must arrive before the next effect.
func (c *hypervisors) deliverBeforeEffect() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := 0; i < len(c.late); {
		a := c.late[i]
		if a.before > 0 {
			if a.before--; a.before == 0 {
				c.arrive(i, c.w.clock.Now())
				continue
			}
		}
		i++
	}
}

func (c *hypervisors) logCall(now time.Time, what string, err error) {
	c.callLog = append(c.callLog, fmt.Sprintf("%s %s: %v", now.Format("15:04:05.000"), what, err))
}

// boot gives an address to each guest that has run for long enough. The caller must hold mu.
func (c *hypervisors) boot(now time.Time) {
	running := map[guestKey]bool{}
	for _, host := range []string{hostA, hostB} {
		for _, dom := range c.daemons[host].Domains() {
			if !active(dom) {
				continue
			}
			k := guestKey{host, dom.UUID}
			running[k] = true
			if c.on[k] == nil {
				c.on[k] = &guest{since: now}
			}

			if g := c.on[k]; g.ip == "" && !now.Before(g.since.Add(bootDelay)) {
				c.leases++
				g.ip = fmt.Sprintf("10.0.%d.%d", c.leases/250, 1+c.leases%250)
				c.up[g.ip] = k
				c.daemons[host].Lease(leaseOf(recordIn(dom).MAC, g.ip, c.leases))
			}
		}
	}

	for k := range c.on {
		if !running[k] {
			delete(c.on, k)
		}
	}
}

// Serving counts only a guest that has its cloud-init data.
func (c *hypervisors) Serving(ip string, port int32) string {
	c.settle()
	c.mu.Lock()
	defer c.mu.Unlock()
	k, ok := c.up[ip]
	if !ok || c.on[k] == nil || c.on[k].ip != ip {
		return ""
	}

	for _, dom := range c.daemons[k.host].Domains() {
		if dom.UUID == k.uuid && recordIn(dom).Port == fmt.Sprint(port) && c.daemons[k.host].whole(dom) {
			return k.uuid
		}
	}
	return ""
}
