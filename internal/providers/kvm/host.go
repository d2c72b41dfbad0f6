package kvm

import (
	"context"
	"errors"
	"maps"
	"net"
	"sync"
	"time"

	"github.com/google/uuid"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/providers/kvm/baseimage"
	"github.com/egress-proxies/egress-proxies-operator/internal/providers/kvm/dial"
	"github.com/egress-proxies/egress-proxies-operator/internal/providers/kvm/session"
)

// refusedRest is how long a host is not dialed again after SSH access failed or the host turned out
// to be the wrong machine. Brute-force protection such as fail2ban counts failed logins.
const refusedRest = 30 * time.Second

// maxAgentCalls limits the concurrent guest agent queries on one host. Each query occupies a worker
// thread of the libvirt daemon until the guest responds, and guests are not trusted.
const maxAgentCalls = 3

// host is one hypervisor.
type host struct {
	shared
	config HostConfig
	images *baseimage.Cache
	agents *agents
	seeds  chan struct{}
}

// reached returns the function that dials the libvirt daemon of the configured host.
func reached(c HostConfig) func(ctx context.Context) (net.Conn, error) {
	t := dial.Target{
		Address:        c.Address,
		User:           c.User,
		KeyFile:        c.KeyFile,
		KnownHostsFile: c.KnownHostsFile,
		Socket:         c.Socket,
	}
	return t.Dial
}

func newHost(c HostConfig, s Seams, clk session.Clock, slots chan struct{}, claims *claims) *host {
	h := &host{config: c, agents: newAgents(), seeds: make(chan struct{}, 1)}
	opts := session.Options{
		Name: c.Name, Dial: reached(c), UUID: c.HostUUID, Clock: clk,
		Identified: func(uuid string) error { return claims.take(uuid, c.Name) },
		Rest: func(err error) time.Duration {
			e, failed := errors.AsType[*dial.Error](err)
			_, another := errors.AsType[*session.MismatchError](err)
			_, twice := errors.AsType[*sameHostError](err)
			switch {
			case failed && e.Reason == dial.Timeout || errors.Is(err, context.DeadlineExceeded):
				return silentRest
			case failed && refusals[e.Reason], another, twice:
				return refusedRest
			}
			return 0 // no cooldown: errors from libvirt itself do not count as failed logins
		},
	}

	if s.Dial != nil {
		opts.Dial = s.Dial(c)
	}
	if s.Speak != nil {
		opts.Speak = s.Speak(c)
	}
	h.shared.host = session.New(opts)
	h.images = newCache(h, clk, s.Client, slots)
	return h
}

func (h *host) close() {
	h.images.Close()
	h.shared.host.Close()
}

// claims records which configured host name belongs to which physical host, to detect a machine
// that is configured twice.
type claims struct {
	mu   sync.Mutex
	name map[string]string // the configured name, keyed by the host's UUID
}

// take records that name refers to the host with this UUID. It fails if the host is already known
// under another name, because its domains would be listed under both names and one of each pair
// would be treated as a duplicate.
func (c *claims) take(uuid, name string) error {
	c.mu.Lock()
	defer c.mu.Unlock()

	if uuid == "" {
		return nil
	}
	if other, taken := c.name[uuid]; taken && other != name {
		return &sameHostError{other}
	}

	maps.DeleteFunc(c.name, func(_, n string) bool { return n == name }) // the name may have had another UUID before
	if c.name == nil {
		c.name = map[string]string{}
	}
	c.name[uuid] = name
	return nil
}

// sameHostError means that two hosts in the provider's configuration are the same machine.
type sameHostError struct{ other string }

func (e *sameHostError) Error() string {
	return "the host has the same UUID as host " + e.other +
		" of this provider; if they are different machines, give each its own host_uuid in libvirtd.conf"
}

func (e *sameHostError) Unwrap() error { return provider.ErrDenied }

// agents tracks and limits the guest agent queries that are in progress on one host.
type agents struct {
	places chan struct{}

	mu   sync.Mutex
	busy map[uuid.UUID]struct{}
}

func newAgents() *agents {
	return &agents{places: make(chan struct{}, maxAgentCalls), busy: map[uuid.UUID]struct{}{}}
}

var (
	// errAsked means that the guest has not responded to the previous query yet. Such a guest is
	// treated as having no agent.
	errAsked = errors.New("the guest agent has not responded to the previous call yet")
	// errCrowded means that queries to other guests hold all slots. It says nothing about this guest.
	errCrowded = errors.New("too many guest agent queries are in progress")
)

// take reserves a slot to query a guest's agent, waiting until the context patience ends. It fails
// with errAsked or errCrowded.
func (a *agents) take(patience context.Context, id uuid.UUID) error {
	if !a.mark(id) {
		return errAsked
	}

	select {
	case a.places <- struct{}{}:
		return nil
	default:
	}

	select {
	case a.places <- struct{}{}:
		return nil
	case <-patience.Done():
		a.unmark(id)
		return errCrowded
	}
}

func (a *agents) release(id uuid.UUID) {
	<-a.places
	a.unmark(id)
}

func (a *agents) mark(id uuid.UUID) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	_, asked := a.busy[id]
	a.busy[id] = struct{}{}
	return !asked
}

func (a *agents) unmark(id uuid.UUID) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.busy, id)
}
