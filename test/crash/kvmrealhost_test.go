//go:build e2e

package crash

import (
	"context"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/digitalocean/go-libvirt"
	"github.com/google/uuid"
	"libvirt.org/go/libvirtxml"

	"github.com/egress-proxies/egress-proxies-operator/internal/providers/kvm/dial"
	"github.com/egress-proxies/egress-proxies-operator/internal/providers/kvm/libvirttest"
	"github.com/egress-proxies/egress-proxies-operator/internal/providers/kvm/session"
)

// realHost is a host with a real libvirt.
type realHost struct {
	target dial.Target
	pool   string
	admin  *libvirt.Libvirt

	mu     sync.Mutex
	leases []libvirt.NetworkDhcpLease
	// domains and volumes are read once after each change. The world checks them hundreds of times
	// in a run, and a domain without a guest never changes by itself.
	domains func() []libvirttest.Entry
	volumes func() (libvirt.StoragePool, []libvirt.StorageVol)
}

// changed clears the cache, so that the next read asks libvirt.
func (h *realHost) changed() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.domains, h.volumes = sync.OnceValue(h.readDomains), sync.OnceValues(h.readVolumes)
}

func (h *realHost) Domains() []libvirttest.Entry {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.domains()
}

func (h *realHost) all() (libvirt.StoragePool, []libvirt.StorageVol) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.volumes()
}

func newRealHost(t *testing.T, suffix string) *realHost {
	t.Helper()
	h := &realHost{pool: os.Getenv("E2E_KVM_POOL"), target: dial.Target{
		Address: os.Getenv("E2E_KVM_ADDRESS" + suffix), User: os.Getenv("E2E_KVM_USER" + suffix), KeyFile: os.Getenv("E2E_KVM_KEY_FILE" + suffix),
		KnownHostsFile: os.Getenv("E2E_KVM_KNOWN_HOSTS_FILE" + suffix), Socket: os.Getenv("E2E_KVM_SOCKET" + suffix),
	}}

	// The test checks the host after every call of the operator, so it uses the faster local socket.
	_, socket, _ := strings.Cut(os.Getenv("E2E_KVM_URI"+suffix), "?socket=")
	conn, err := new(net.Dialer).DialContext(t.Context(), "unix", socket)
	h.must(err)
	t.Cleanup(func() { _ = conn.Close() })
	h.admin = libvirt.NewWithDialer(existingConn{conn})
	h.must(h.admin.Connect())
	t.Cleanup(h.sweep)
	return h
}

type existingConn struct{ net.Conn }

func (a existingConn) Dial() (net.Conn, error) { return a.Conn, nil }

// must panics, because goroutines other than the test's call it too.
func (h *realHost) must(err error) {
	if err != nil {
		panic(err)
	}
}

func (h *realHost) Dial() (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	return h.target.Dial(ctx)
}

// Speak opens a session that adds fake DHCP leases, because only a guest that boots would request a
// real one. It also maps the world's names for the pool and the network to this host's.
func (h *realHost) Speak(c net.Conn) (session.API, error) {
	wire := &libvirttest.Wire{}

	wire.Add(libvirttest.All, func(call string, do func() error) error {
		if !strings.Contains(call, "Get") && !strings.Contains(call, "List") && !strings.Contains(call, "Lookup") {
			defer h.changed()
		}
		return do()
	})

	api, err := wire.Speak(session.Client)(c)
	return &leasing{api, h}, err
}

type leasing struct {
	session.API
	h *realHost
}

func (l *leasing) NetworkLookupByName(string) (libvirt.Network, error) {
	return l.API.NetworkLookupByName(os.Getenv("E2E_KVM_NETWORK"))
}

func (l *leasing) NetworkGetDhcpLeases(n libvirt.Network, mac libvirt.OptString, need int32, flags uint32) ([]libvirt.NetworkDhcpLease, uint32, error) {
	if _, _, err := l.API.NetworkGetDhcpLeases(n, mac, need, flags); err != nil {
		return nil, 0, err
	}
	l.h.mu.Lock()
	defer l.h.mu.Unlock()
	return slices.Clone(l.h.leases), uint32(len(l.h.leases)), nil
}

func (l *leasing) StoragePoolLookupByName(string) (libvirt.StoragePool, error) {
	return l.API.StoragePoolLookupByName(l.h.pool)
}

func (l *leasing) DomainDefineXMLFlags(text string, flags libvirt.DomainDefineFlags) (libvirt.Domain, error) {
	text = strings.Replace(text, `<source network="default">`, `<source network="`+os.Getenv("E2E_KVM_NETWORK")+`">`, 1)
	return l.API.DomainDefineXMLFlags(text, flags)
}

func (h *realHost) Lease(l libvirt.NetworkDhcpLease) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.leases = append(h.leases, l)
}

func (h *realHost) readDomains() (out []libvirttest.Entry) {
	all, _, err := h.admin.ConnectListAllDomains(1, 0)
	h.must(err)
	for _, d := range all {
		text, err := h.admin.DomainGetXMLDesc(d, 0)
		if err != nil {
			continue // the domain was removed in the meantime
		}
		state, _, err := h.admin.DomainGetState(d, 0)
		if err != nil {
			continue
		}

		var desc libvirtxml.Domain
		h.must(desc.Unmarshal(text))
		e := libvirttest.Entry{Name: d.Name, UUID: uuid.UUID(d.UUID).String(), XML: text, State: libvirt.DomainState(state)}
		if desc.Metadata != nil {
			e.Metadata = strings.TrimSpace(desc.Metadata.XML)
		}
		out = append(out, e)
	}

	slices.SortFunc(out, func(a, b libvirttest.Entry) int { return strings.Compare(a.Name, b.Name) })
	return out
}

func (h *realHost) readVolumes() (libvirt.StoragePool, []libvirt.StorageVol) {
	p, err := h.admin.StoragePoolLookupByName(h.pool)
	h.must(err)
	all, _, err := h.admin.StoragePoolListAllVolumes(p, 1, 0)
	h.must(err)
	return p, all
}

func (h *realHost) Volumes() (names []string) {
	_, all := h.all()
	for _, v := range all {
		names = append(names, v.Name)
	}
	slices.Sort(names)
	return names
}

// Volume returns as many zero bytes as an ISO volume has, and none for another volume. It does not
// read the content, because the client library's downloads may hang.
func (h *realHost) Volume(name string) (content []byte, ok bool) {
	_, all := h.all()
	for _, v := range all {
		if v.Name != name {
			continue
		}
		_, capacity, _, err := h.admin.StorageVolGetInfo(v)
		h.must(err)
		if strings.HasSuffix(name, ".iso") {
			content = make([]byte, capacity)
		}
		return content, true
	}
	return nil, false
}

func (h *realHost) lookup(name string) (libvirt.Domain, bool) {
	d, err := h.admin.DomainLookupByName(name)
	return d, err == nil
}

// Set can only switch a domain off. These flows need no other state.
func (h *realHost) Set(name string, state libvirt.DomainState, _ int32) bool {
	defer h.changed()
	d, ok := h.lookup(name)
	if !ok || state != libvirt.DomainShutoff {
		return false
	}
	return h.admin.DomainDestroy(d) == nil
}

func (h *realHost) Undefine(name string) bool {
	defer h.changed()
	d, ok := h.lookup(name)
	return ok && h.admin.DomainUndefine(d) == nil
}

func (h *realHost) Restart() {
	for _, d := range h.Domains() {
		h.Set(d.Name, libvirt.DomainShutoff, 0)
	}
}

func (h *realHost) AddVolume(name string, capacity uint64) {
	defer h.changed()
	p, _ := h.all()
	if slices.Contains(h.Volumes(), name) {
		return
	}

	desc := libvirtxml.StorageVolume{
		Name: name, Capacity: &libvirtxml.StorageVolumeSize{Value: capacity}, Allocation: &libvirtxml.StorageVolumeSize{},
		Target: &libvirtxml.StorageVolumeTarget{Format: &libvirtxml.StorageVolumeTargetFormat{Type: "raw"}},
	}
	text, err := desc.Marshal()
	h.must(err)
	_, err = h.admin.StorageVolCreateXML(p, text, 0)
	h.must(err)
}

func (h *realHost) RemoveVolume(name string) {
	defer h.changed()
	_, all := h.all()
	for _, v := range all {
		if v.Name == name {
			h.must(h.admin.StorageVolDelete(v, 0))
		}
	}
}

// sweep removes all that a run has left, and the base images of other tests.
func (h *realHost) sweep() {
	h.changed()
	for _, d := range h.Domains() {
		h.Set(d.Name, libvirt.DomainShutoff, 0)
		h.Undefine(d.Name)
	}
	for _, v := range h.Volumes() {
		if strings.HasPrefix(v, "proxy-") || strings.HasPrefix(v, "epx-base-") && v != baseVolume && v != baseMarker {
			h.RemoveVolume(v)
		}
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.leases = nil
}
