package libvirttest

import (
	"net"
	"slices"
	"strings"
	"sync"

	"github.com/digitalocean/go-libvirt"
	"github.com/google/uuid"

	"github.com/egress-proxies/egress-proxies-operator/internal/providers/kvm/session"
)

// Daemon is an in-memory libvirt daemon with one storage pool and one network. Every call takes effect
// immediately, and guests get their IP addresses when Boot is called. It rejects the same requests as
// libvirt 9.0, with the same error codes. The same tests also run against a real daemon.
type Daemon struct {
	mu      sync.Mutex
	uuid    string
	domains map[libvirt.UUID]*domain
	volumes map[string]*volume
	leases  []libvirt.NetworkDhcpLease
	next    int
	freeKiB uint64
	room    uint64
	stats   []libvirt.NodeGetMemoryStats // if set, replaces the default memory statistics that use freeKiB
	noStats bool
	pool    string // if set, replaces the pool's default XML description
	state   libvirt.StoragePoolState
	// destroyed records the flags of each call that powered off a domain.
	destroyed []libvirt.DomainDestroyFlagsValues
}

type domain struct {
	libvirt.Domain
	xml      string
	metadata string // the provider's XML element in the domain's metadata
	mac      string
	disks    []string
	state    libvirt.DomainState
	reason   int32
	// transient is true if the domain was undefined while it was running.
	transient bool
	keeps     libvirt.DomainUndefineFlagsValues
	answers   map[libvirt.DomainInterfaceAddressesSource][]libvirt.DomainInterface
}

type volume struct {
	name     string
	capacity uint64
	content  []byte
	backing  string
	filled   uint64 // allocated bytes in addition to len(content)
	format   string
}

// The names of the daemon's storage pool and network, and the pool's directory.
const (
	Pool       = "default"
	Network    = "default"
	PoolFolder = "/var/lib/libvirt/images"
)

// NewDaemon returns a daemon with 16 GiB of free memory and 1 TiB of free space in its pool.
func NewDaemon() *Daemon {
	return &Daemon{
		uuid: uuid.NewString(), domains: map[libvirt.UUID]*domain{},
		volumes: map[string]*volume{}, freeKiB: 16 << 20, room: 1 << 40,
		state: libvirt.StoragePoolRunning,
	}
}

// Speak returns a client of this daemon and ignores the connection. Use it as session.Options.Speak.
func (d *Daemon) Speak(net.Conn) (session.API, error) { return &calls{d}, nil }

// Dial returns a dummy connection for session.Options.Dial. No data passes over it, because Speak
// calls the daemon directly.
func (d *Daemon) Dial() (net.Conn, error) {
	here, _ := net.Pipe()
	return here, nil
}

// Boot gives a DHCP lease to every running guest that has none.
func (d *Daemon) Boot() {
	d.mu.Lock()
	defer d.mu.Unlock()

	for _, dom := range d.sorted() {
		has := slices.ContainsFunc(d.leases, func(l libvirt.NetworkDhcpLease) bool { return l.Mac[0] == dom.mac })
		if dom.state != libvirt.DomainRunning || has {
			continue
		}

		d.next++
		d.leases = append(d.leases, libvirt.NetworkDhcpLease{
			Iface: "virbr0", Expirytime: int64(d.next), Mac: libvirt.OptString{dom.mac},
			Ipaddr: address(d.next), Prefix: 16,
		})
	}
}

// Lease adds the given DHCP lease to the network.
func (d *Daemon) Lease(l libvirt.NetworkDhcpLease) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.leases = append(d.leases, l)
}

// Set sets the state and reason of the named domain. It reports whether the domain exists.
func (d *Daemon) Set(name string, state libvirt.DomainState, reason int32) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	dom := d.byName(name)
	if dom == nil {
		return false
	}
	dom.state, dom.reason = state, reason
	return true
}

// Undefine removes a domain but not its volumes, as an administrator might do by hand. It reports
// whether the domain existed.
func (d *Daemon) Undefine(name string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	dom := d.byName(name)
	if dom == nil {
		return false
	}
	delete(d.domains, dom.UUID)
	return true
}

// Rename gives a domain another name.
func (d *Daemon) Rename(name, to string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	dom := d.byName(name)
	if dom == nil {
		return false
	}
	dom.Name = to
	return true
}

// Place adds a running domain with a random UUID. With empty metadata it is a foreign domain, and
// with an instance's metadata it is a copy of that instance.
func (d *Daemon) Place(name, metadata string) libvirt.UUID {
	d.mu.Lock()
	defer d.mu.Unlock()

	id := libvirt.UUID(uuid.New())
	d.domains[id] = &domain{
		Name: name, UUID: id, ID: -1,
		metadata: metadata,
		state:    libvirt.DomainRunning,
		reason:   1,
	}
	return id
}

// UUID returns the host's UUID.
func (d *Daemon) UUID() string { return d.uuid }

// SetMetadata replaces the provider's element in a domain's metadata. An empty text removes the element.
func (d *Daemon) SetMetadata(name, text string) bool {
	return d.change(name, func(dom *domain) { dom.metadata = text })
}

// Keep makes undefining the domain fail unless the given flags are passed, as if it had a managed
// save image, snapshots or NVRAM.
func (d *Daemon) Keep(name string, what libvirt.DomainUndefineFlagsValues) bool {
	return d.change(name, func(dom *domain) { dom.keeps = what })
}

// Answer sets the interfaces that an address source (the guest agent or the host's ARP table)
// reports for a domain.
func (d *Daemon) Answer(
	name string, source libvirt.DomainInterfaceAddressesSource, all ...libvirt.DomainInterface,
) bool {
	return d.change(name, func(dom *domain) {
		if dom.answers == nil {
			dom.answers = map[libvirt.DomainInterfaceAddressesSource][]libvirt.DomainInterface{}
		}
		dom.answers[source] = all
	})
}

func (d *Daemon) change(name string, f func(*domain)) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	dom := d.byName(name)
	if dom != nil {
		f(dom)
	}
	return dom != nil
}

// SetPool sets the pool's XML description and its state. An empty text selects the default description.
func (d *Daemon) SetPool(text string, state libvirt.StoragePoolState) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.pool, d.state = text, state
}

// SetStats replaces the host's memory statistics. Without arguments, the host reports no statistics.
func (d *Daemon) SetStats(all ...libvirt.NodeGetMemoryStats) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.stats, d.noStats = all, len(all) == 0
}

// Shape describes a volume. Backing has the form "path|format".
type Shape struct {
	Capacity        uint64
	Backing, Format string
}

// Shape returns the description of the named volume. ok is false if the volume does not exist.
func (d *Daemon) Shape(name string) (s Shape, ok bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	v := d.volumes[name]
	if v == nil {
		return s, false
	}
	return Shape{v.capacity, v.backing, v.format}, true
}

// AddVolume adds an empty raw volume to the pool.
func (d *Daemon) AddVolume(name string, capacity uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.volumes[name] = &volume{name: name, capacity: capacity, format: "raw"}
}

// RemoveVolume deletes a volume from the pool.
func (d *Daemon) RemoveVolume(name string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.volumes, name)
}

// Volume returns the content of the named volume. ok is false if the volume does not exist.
func (d *Daemon) Volume(name string) (content []byte, ok bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	v := d.volumes[name]
	if v == nil {
		return nil, false
	}
	return slices.Clone(v.content), true
}

// Volumes returns the sorted names of all volumes.
func (d *Daemon) Volumes() (names []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for name := range d.volumes {
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}

// Entry is a snapshot of one of the daemon's domains.
type Entry struct {
	Name, UUID, XML, Metadata, MAC string
	State                          libvirt.DomainState
	Reason                         int32
}

// Domains returns all domains, sorted by name.
func (d *Daemon) Domains() (out []Entry) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, dom := range d.sorted() {
		out = append(out, Entry{
			dom.Name, uuid.UUID(dom.UUID).String(), dom.xml, dom.metadata, dom.mac, dom.state, dom.reason,
		})
	}
	return out
}

// SetRoom sets the host's free memory in KiB and the pool's free space in bytes.
func (d *Daemon) SetRoom(memoryKiB, pool uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.freeKiB, d.room = memoryKiB, pool
}

// Restart simulates a reboot of the host. Afterwards every domain is shut off with the reason "unknown".
func (d *Daemon) Restart() {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, dom := range d.domains {
		dom.state, dom.reason = libvirt.DomainShutoff, int32(libvirt.DomainShutoffUnknown)
	}
}

func (d *Daemon) byName(name string) *domain {
	for _, dom := range d.domains {
		if dom.Name == name {
			return dom
		}
	}
	return nil
}

func (d *Daemon) sorted() (out []*domain) {
	for _, dom := range d.domains {
		out = append(out, dom)
	}
	slices.SortFunc(out, func(a, b *domain) int { return strings.Compare(a.Name, b.Name) })
	return out
}

// Fill sets how many bytes a volume has allocated in addition to its uploaded content.
func (d *Daemon) Fill(name string, allocation uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if v := d.volumes[name]; v != nil {
		v.filled = allocation
	}
}

// Forget deletes all DHCP leases.
func (d *Daemon) Forget() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.leases = nil
}

// Reshape replaces the named volume with an empty volume that matches s, or adds the volume if it
// does not exist.
func (d *Daemon) Reshape(name string, s Shape) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.volumes[name] = &volume{name: name, capacity: s.Capacity, backing: s.Backing, format: s.Format}
}

// Destroyed returns the flags of each call that powered off a domain, in order.
func (d *Daemon) Destroyed() []libvirt.DomainDestroyFlagsValues {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Clone(d.destroyed)
}

// Cut truncates the content of a volume to n bytes.
func (d *Daemon) Cut(name string, n int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if v := d.volumes[name]; v != nil && len(v.content) > n {
		v.content = v.content[:n]
	}
}
