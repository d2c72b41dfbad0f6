// Package fakecloud is a stateful in-memory cloud, with HTTP APIs for the SDKs of AWS, Hetzner and
// DigitalOcean.
//
// It models what makes clouds hard to use: creations that become visible late or fail late, lost
// and delayed requests, throttling, pages that shift, reused addresses and duplicate names. Time
// passes only on the clock in its Options.
package fakecloud

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"k8s.io/utils/clock"
)

// Options describe a cloud. With zero delays, everything happens at once.
type Options struct {
	Clock clock.PassiveClock
	// Show is how long a creation stays invisible, Boot is how long the machine then takes to start
	// running, and Delete is how long a deletion takes.
	Show, Boot, Delete time.Duration
	// PageSize lowers the maximum size of a list's pages.
	PageSize int
	// Addresses replaces the public addresses. A machine gets the first that is free.
	Addresses []string
}

// The phases of a machine.
const (
	Invisible = "invisible"
	Starting  = "starting"
	Running   = "running"
	Stopped   = "stopped"
	Strange   = "strange" // a status that no driver knows
	Deleting  = "deleting"
	gone      = "gone"
)

// Machine is a virtual machine.
type Machine struct {
	ID                                     int
	Name, Zone, Image, UserData, Token, IP string
	Type                                   string
	// IPv6 is set if the machine also has an IPv6 address.
	IPv6 bool
	// Labels are the machine's labels or tags. DigitalOcean's tags are stored as keys without values.
	Labels    map[string]string
	Firewalls []string
	// Request is the body of the request that created the machine.
	Request string
	// Phase is set in the copies that Machines returns.
	Phase string

	created, visible, running, labelled, ends time.Time
	forced                                    string
	failure                                   Refusal
}

// Firewall is a firewall or security group.
type Firewall struct {
	ID, Name string
	Labels   map[string]string
	// Inbound has rules of the form "tcp 3128 192.0.2.0/24".
	Inbound  []string
	outbound any
}

// Cloud is one account. It is safe for concurrent use.
type Cloud struct {
	Kind Kind
	opts Options

	mu sync.Mutex
	// now is the time at which the request that is being handled arrived.
	now       time.Time
	machines  []*Machine // by ID, including those that are gone
	firewalls []*Firewall
	tags      map[string]bool
	delayed   []delayed
	holdBoot  bool
	account   Account
	hook      func(Op) Fault
	requests  []Request
	// addedProjects are the labels of the SSH keys that requests have added.
	addedProjects []string
	denied        []string
}

type delayed struct {
	at  time.Time
	run func()
}

// New returns an empty cloud.
func New(kind Kind, opts Options) *Cloud {
	if opts.Clock == nil {
		opts.Clock = clock.RealClock{}
	}
	return &Cloud{Kind: kind, opts: opts, tags: map[string]bool{}}
}

// lock takes the mutex and applies the delayed requests that have arrived.
func (c *Cloud) lock() (unlock func()) {
	c.mu.Lock()
	now := c.opts.Clock.Now()
	for len(c.delayed) > 0 && !c.delayed[0].at.After(now) {
		d := c.delayed[0]
		c.now, c.delayed = d.at, c.delayed[1:]
		d.run()
	}

	c.now = now
	return c.mu.Unlock
}

func (c *Cloud) phase(m *Machine) string {
	switch {
	case !m.ends.IsZero() && !c.now.Before(m.ends):
		return gone
	case c.now.Before(m.visible):
		return Invisible
	case !m.ends.IsZero():
		return Deleting
	case m.forced != "":
		return m.forced
	case c.holdBoot || c.now.Before(m.running):
		return Starting
	}
	return Running
}

// visible returns the machines that reads show.
func (c *Cloud) visible(match func(*Machine) bool) (found []*Machine) {
	for _, m := range c.machines {
		if phase := c.phase(m); phase != gone && phase != Invisible && match(m) {
			found = append(found, m)
		}
	}
	return found
}

func (c *Cloud) create(m Machine, f Fault) *Machine {
	m.ID, m.IP, m.created = 1001+len(c.machines), c.freeAddress(), c.now
	m.visible = c.now.Add(cmp.Or(f.ShowAfter, c.opts.Show))
	m.running, m.labelled = m.visible.Add(c.opts.Boot), m.visible.Add(f.LabelAfter)

	if m.failure = f.FailLate; f.FailLate != "" {
		if f.Leave && c.Kind == Hetzner {
			m.forced = Stopped
		} else {
			m.ends = m.visible
		}
	}

	c.machines = append(c.machines, &m)
	return &m
}

func (c *Cloud) freeAddress() string {
	used := map[string]bool{}
	for _, m := range c.machines {
		used[m.IP] = used[m.IP] || c.phase(m) != gone
	}

	for i := 0; ; i++ {
		address := fmt.Sprintf("198.18.%d.%d", i/250, i%250+1)
		if i < len(c.opts.Addresses) {
			address = c.opts.Addresses[i]
		}
		if !used[address] {
			return address
		}
	}
}

// remove starts a deletion, and reports whether the machine was visible. A deletion that fails late
// has no effect.
func (c *Cloud) remove(id int, f Fault) bool {
	found := c.visible(func(m *Machine) bool { return m.ID == id })
	if len(found) > 0 && found[0].ends.IsZero() && f.FailLate == "" {
		found[0].ends = c.now.Add(c.opts.Delete)
	}
	return len(found) > 0
}

func (c *Cloud) firewall(id string) *Firewall {
	for _, f := range c.firewalls {
		if f.ID == id {
			return f
		}
	}
	return nil
}

// pageOf returns one numbered page.
func pageOf[T any](c *Cloud, items []T, number, size int) []T {
	size = min(size, cmp.Or(c.opts.PageSize, size))
	from := min((max(number, 1)-1)*size, len(items))
	return append([]T{}, items[from:min(from+size, len(items))]...)
}

// Machines returns copies of all machines that are billed, visible or not.
func (c *Cloud) Machines() (all []Machine) {
	defer c.lock()()
	for _, m := range c.machines {
		if m.Phase = c.phase(m); m.Phase != gone {
			all = append(all, *m)
		}
	}
	return all
}

// change applies do to the visible machines whose name is the last part of id, and reports whether
// there were any.
func (c *Cloud) change(id string, do func(*Machine)) bool {
	defer c.lock()()
	found := c.visible(func(m *Machine) bool { return strings.HasSuffix("/"+id, "/"+m.Name) && m.ends.IsZero() })
	for _, m := range found {
		do(m)
	}
	return len(found) > 0
}

// Force puts a machine into the phase Stopped, Strange or Running.
func (c *Cloud) Force(id, phase string) bool {
	return c.change(id, func(m *Machine) { m.forced = phase })
}

// Vanish removes a machine at once.
func (c *Cloud) Vanish(id string) bool { return c.change(id, func(m *Machine) { m.ends = c.now }) }

// Place adds a running machine that no request created, and returns its ID.
func (c *Cloud) Place(m Machine) int {
	defer c.lock()()
	m.Labels = maps.Clone(m.Labels)
	placed := c.create(m, Fault{})
	placed.visible, placed.running, placed.labelled = c.now, c.now, c.now
	return placed.ID
}

// HoldBoot keeps machines from running until it is released.
func (c *Cloud) HoldBoot() (release func()) {
	set := func(hold bool) {
		defer c.lock()()
		c.holdBoot = hold
	}
	set(true)
	return func() { set(false) }
}

// Firewalls calls visit with each firewall, which it may change.
func (c *Cloud) Firewalls(visit func(*Firewall)) {
	defer c.lock()()
	for _, f := range c.firewalls {
		visit(f)
	}
}

// Tags returns DigitalOcean's tag objects.
func (c *Cloud) Tags() []string {
	defer c.lock()()
	return slices.Sorted(maps.Keys(c.tags))
}

// InFlight returns how many delayed requests have not arrived yet.
func (c *Cloud) InFlight() int {
	defer c.lock()()
	return len(c.delayed)
}
