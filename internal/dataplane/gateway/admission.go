package gateway

import (
	"cmp"
	"crypto/sha256"
	"strings"
	"sync"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/limits/memory"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/reporting/failure"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

// admission decides which clients are served, and counts the admitted clients of each principal.
type admission struct {
	exits           *exits.Manager
	maxPerPrincipal int
	maxConnections  int
	// memory is the quota of memory that is charged for each client that asks for inspection.
	memory *fair.Quota

	mu      sync.Mutex
	clients fair.Counts
}

func newAdmission(o Options, all *exits.Manager, connections *fair.Quota) *admission {
	return &admission{
		exits:           all,
		maxPerPrincipal: o.MaxPerPrincipal,
		maxConnections:  o.MaxConnections,
		memory:          connections,
	}
}

// admit checks a client's credentials and the limits of its principal. An admitted client counts
// against those limits until dismiss is called.
func (a *admission) admit(username, password string) (*parameters, *message.Failure) {
	p := &parameters{Password: sha256.Sum256([]byte(password))}
	invalid := p.parse(username)
	login, refusal := a.exits.Authenticate(&p.Client)
	switch {
	case refusal != nil:
		return nil, failure.OfRefusal(refusal)
	case invalid != nil && strings.Contains(invalid.Text, password):
		return nil, failure.InvalidParameter("a key", "is the password; separate the two with a colon")
	case invalid != nil:
		return nil, invalid
	case p.inspect && !login.MayInspect:
		return nil, failure.NoAuthority
	case p.TTL > login.MaxTTL:
		return nil, failure.InvalidParameter("ttl",
			"must not exceed the operator's --max-lease-ttl of "+login.MaxTTL.String())
	}

	p.Principal = login.Principal
	p.TTL = cmp.Or(p.TTL, min(defaultTTL, login.MaxTTL))
	if full := a.count(p); full != nil {
		return nil, full
	}
	return p, nil
}

func (a *admission) count(p *parameters) *message.Failure {
	a.mu.Lock()
	defer a.mu.Unlock()

	switch {
	case a.clients.Held(p.Principal) >= a.maxPerPrincipal:
		return failure.TooManyOfPrincipal
	case a.exits.Shared() && !a.clients.HasRoom(p.Principal, a.maxConnections, true):
		return failure.ShareUsedUp
	case p.inspect && !a.memory.Of(p.Principal).Take(memory.ConnectionCost):
		return failure.NoMemoryForConnection
	}

	a.clients.Add(p.Principal, 1)
	return nil
}

func (a *admission) dismiss(p *parameters) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.clients.Add(p.Principal, -1)
	if p.inspect {
		a.memory.Of(p.Principal).Release(memory.ConnectionCost)
	}
}
