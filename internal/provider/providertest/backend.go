package providertest

import (
	"fmt"
	"strconv"
	"sync"
	"time"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// Kind selects what a fake cloud remembers about create requests. Every kind enforces unique
// instance names.
type Kind string

// The kinds of fake cloud.
const (
	// KindGCP remembers idempotency tokens, and lets a provider read the create operation of a
	// token, even after it has finished or failed.
	KindGCP Kind = "gcp"
	// KindEC2 remembers idempotency tokens, but has no operations to read, so it reports nothing
	// about an instance that is not visible.
	KindEC2 Kind = "ec2"
	// KindName has no idempotency tokens. It only rejects a name that is in use.
	KindName Kind = "name"
)

func (k Kind) tokens() bool { return k != KindName }

// Kinds returns all kinds.
func Kinds() []Kind { return []Kind{KindGCP, KindEC2, KindName} }

// BackendOptions configure a Backend. The zero value gives two zones and no delays.
type BackendOptions struct {
	// Zones default to zone-a and zone-b. Requests without a zone go to the first zone.
	Zones []string
	// Capacity is how many instances fit into one zone; 0 is no limit.
	Capacity int
	// CreateDelay is the time from accepting a creation until the instance is visible. It must not
	// exceed Visibility.
	CreateDelay time.Duration
	// BootDelay is the time from when an instance becomes visible until it is Running.
	BootDelay time.Duration
	// DeleteDelay is the time from accepting a deletion until the instance is gone.
	DeleteDelay time.Duration
	// ListLag is how long a new or deleted instance takes to appear in or disappear from lists.
	ListLag time.Duration
	// Visibility is the value that providers on this backend use for provider.Window.Visibility.
	Visibility time.Duration
	// TokenMemory is how long the idempotency token of a finished creation is remembered. 0 means
	// forever.
	TokenMemory time.Duration
}

// Backend is an in-memory cloud. It outlives the providers that are built on it. It has no
// goroutines: on each access, it first applies, in order, all scheduled events that are due by its
// clock. It is safe for concurrent use.
type Backend struct {
	kind  Kind
	clock clock.PassiveClock
	opts  BackendOptions

	mu         sync.Mutex
	hook       func(op string, ref provider.Ref) Fault
	machines   map[string]*machine // by ID, including machines that are not visible yet
	gone       []*machine          // deleted machines that a stale list still returns
	operations map[string]*operation
	queue      []event
	unread     map[string]bool
	calls      map[string]int
	inFlight   int
	identities uint64
	addresses  uint32
	capacity   int
	bootDelay  time.Duration
}

// machine holds the resources that one create request made: a VM and its disk.
type machine struct {
	id, zone, identity string
	labels             map[string]string
	port               int32
	address            uint32
	visible            bool
	created, running   time.Time
	visibleAt, goneAt  time.Time
	deleting           bool
	condition          provider.State // "", Stopped, Terminated or Unknown
	message            string
	failure            error
	main, disk         bool
	credentials        string
}

// operation is the record of a create request, which the backend stores under the request's
// idempotency token.
type operation struct {
	ended time.Time // zero while in progress
	err   error
}

type event struct {
	at  time.Time
	run func(at time.Time)
}

// NewBackend returns an empty backend driven by c.
func NewBackend(kind Kind, c clock.PassiveClock, opts BackendOptions) *Backend {
	if len(opts.Zones) == 0 {
		opts.Zones = []string{"zone-a", "zone-b"}
	}
	return &Backend{
		kind: kind, clock: c, opts: opts, capacity: opts.Capacity, bootDelay: opts.BootDelay,
		machines: map[string]*machine{}, operations: map[string]*operation{},
		unread: map[string]bool{}, calls: map[string]int{},
	}
}

// Kind returns the kind of cloud that the backend simulates.
func (b *Backend) Kind() Kind { return b.kind }

// settle runs all scheduled events that are due, in order, and returns the current time.
func (b *Backend) settle() time.Time {
	now := b.clock.Now()
	for {
		next := -1
		for i, e := range b.queue {
			if !e.at.After(now) && (next < 0 || e.at.Before(b.queue[next].at)) {
				next = i
			}
		}

		if next < 0 {
			break
		}

		e := b.queue[next]
		b.queue = append(b.queue[:next], b.queue[next+1:]...)
		e.run(e.at)
	}

	keep := b.gone[:0]
	for _, m := range b.gone {
		if m.goneAt.Add(b.opts.ListLag).After(now) {
			keep = append(keep, m)
		}
	}
	b.gone = keep
	return now
}

// after schedules f to run when d has passed. If d is not positive, it runs f at once.
func (b *Backend) after(now time.Time, d time.Duration, f func(at time.Time)) {
	if d <= 0 {
		f(now)
		return
	}
	b.queue = append(b.queue, event{now.Add(d), f})
}

// drop removes the machine m with all of its remaining resources.
func (b *Backend) drop(m *machine, at time.Time) {
	if b.machines[m.id] != m {
		return
	}
	delete(b.machines, m.id)
	if m.visible {
		m.goneAt = at
		b.gone = append(b.gone, m)
	}
}

// newMachine returns a machine with a new, never reused identity.
func (b *Backend) newMachine(id, zone string, labels map[string]string) *machine {
	b.identities++
	m := &machine{
		id:       id,
		zone:     zone,
		identity: strconv.FormatUint(b.identities, 10),
		labels:   labels,
		main:     true,
		disk:     true,
	}
	b.readdress(m)
	return m
}

func (b *Backend) readdress(m *machine) {
	b.addresses++
	m.address = b.addresses
}

func (m *machine) ip(network string) string {
	return fmt.Sprintf("%s.%d.%d.%d", network, m.address>>16&0xff, m.address>>8&0xff, m.address&0xff)
}

// zoneOf returns the zone in which an ID lies, ok false for an ID that is malformed or outside of
// the backend.
func (b *Backend) zoneOf(id string) (zone string, ok bool) {
	m := idForm.FindStringSubmatch(id)
	if m == nil {
		return "", false
	}

	for _, z := range b.opts.Zones {
		if z == m[1] {
			return z, true
		}
	}
	return "", false
}
