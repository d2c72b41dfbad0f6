package providertest

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// Leftover is an instance that still exists on a Backend, whether a provider created it or a test
// added it with Place.
type Leftover struct {
	ID       string
	Identity string
	// Marks are the instance's ownership labels. They are zero if it has no valid ones.
	Marks provider.Marks
	// Parts lists the resources that still exist: "instance", "disk" or both.
	Parts []string
	// Pending means that the creation was accepted, but the instance is not visible to any call yet.
	Pending bool
	// Deleting means that a deletion is in progress.
	Deleting bool
}

// String describes the leftover for a test's failure message.
func (l Leftover) String() string {
	return fmt.Sprintf("%s (identity %s, %s, attempt %d, pending %v, deleting %v)",
		l.ID, l.Identity, strings.Join(l.Parts, "+"), l.Marks.Attempt, l.Pending, l.Deleting)
}

// Instances returns all instances that exist, visible or not, sorted by ID, so that tests can
// detect leaks. Injected faults and unreadable zones do not affect it.
func (b *Backend) Instances() []Leftover {
	b.mu.Lock()
	defer b.mu.Unlock()

	b.settle()
	var all []Leftover
	for _, id := range slices.Sorted(maps.Keys(b.machines)) {
		m := b.machines[id]
		marks, _ := provider.MarksFromMap(m.labels)
		l := Leftover{ID: id, Identity: m.identity, Marks: marks, Pending: !m.visible, Deleting: m.deleting}
		if m.main {
			l.Parts = append(l.Parts, "instance")
		}
		if m.disk {
			l.Parts = append(l.Parts, "disk")
		}
		all = append(all, l)
	}
	return all
}

// Place adds a running instance with the given ID and labels, as if it had been created outside the
// operator, and returns its identity. It panics if the ID is outside the backend or in use, because
// that is a bug in the test.
func (b *Backend) Place(id string, labels map[string]string, port int32) (identity string) {
	b.mu.Lock()
	defer b.mu.Unlock()

	now := b.settle()
	zone, ok := b.zoneOf(id)
	if !ok || b.machines[id] != nil {
		panic("providertest: Place: " + id + " is outside of the backend or in use")
	}

	m := b.newMachine(id, zone, maps.Clone(labels))
	m.port = port
	b.appear(m, now)
	m.running = now
	b.machines[id] = m
	return m.identity
}

// Stop stops the instance until Start is called, with why as its message. It reports whether the
// instance exists.
func (b *Backend) Stop(id, why string) bool {
	return b.change(id, func(m *machine) { m.condition, m.message = provider.StateStopped, why })
}

// Terminate makes the instance terminated: it never runs again, but exists until deleted.
func (b *Backend) Terminate(id string) bool {
	return b.change(id, func(m *machine) { m.condition, m.message = provider.StateTerminated, "" })
}

// Confuse puts the instance into a state that its provider does not know.
func (b *Backend) Confuse(id string) bool {
	return b.change(id, func(m *machine) { m.condition, m.message = provider.StateUnknown, "" })
}

// Start makes the instance run again, with a new IP address.
func (b *Backend) Start(id string) bool {
	return b.change(id, func(m *machine) {
		m.condition, m.message = "", ""
		b.readdress(m)
	})
}

// LoseMain removes the instance's VM and leaves its disk.
func (b *Backend) LoseMain(id string) bool { return b.change(id, func(m *machine) { m.main = false }) }

// Vanish removes the instance with all of its resources, as if a user had deleted it in the cloud's
// console.
func (b *Backend) Vanish(id string) bool {
	return b.change(id, func(m *machine) { b.drop(m, b.clock.Now()) })
}

func (b *Backend) change(id string, f func(*machine)) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.settle()
	m := b.machines[id]
	if m != nil {
		f(m)
	}
	return m != nil
}

// SetUnread makes a zone unreadable, or readable again. Calls to an unreadable zone fail, but its
// instances keep running.
func (b *Backend) SetUnread(zone string, unread bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.settle()
	if unread {
		b.unread[zone] = true
	} else {
		delete(b.unread, zone)
	}
}

// SetCapacity changes how many instances fit into a zone; 0 is no limit, a negative number lets none in.
func (b *Backend) SetCapacity(perZone int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.capacity = perZone
}

// SetBootDelay changes the boot time of instances that become visible from now on.
func (b *Backend) SetBootDelay(d time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.settle()
	b.bootDelay = d
}

// CredentialRevision returns the revision of the credentials that the instance accepts, "" for none.
func (b *Backend) CredentialRevision(id string) (revision string) {
	b.change(id, func(m *machine) { revision = m.credentials })
	return revision
}

// Serving returns the identity of the instance that a connection to ip and port would reach, or ""
// if there is none. Injected faults and unreadable zones do not affect it.
func (b *Backend) Serving(ip string, port int32) (identity string) {
	b.mu.Lock()
	defer b.mu.Unlock()

	now := b.settle()
	for _, m := range b.machines {
		up := m.visible && m.main && m.condition == "" && m.failure == nil && !m.deleting && !now.Before(m.running)
		if up && m.ip("10") == ip && m.port == port {
			return m.identity
		}
	}
	return ""
}
