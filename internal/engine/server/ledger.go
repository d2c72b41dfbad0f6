package server

import (
	"context"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
)

// Ledger is the part of *lease.Ledger that the server needs. That type documents the methods.
// Methods that take a context can wait for a proxy, the lease store or gateways. The other methods
// use only memory.
type Ledger interface {
	Acquire(context.Context, lease.Request) (lease.Lease, error)
	Renew(ctx context.Context, id, principal string, ttl time.Duration) (lease.Lease, error)
	Release(id, principal string) error
	EndSession(ctx context.Context, principal, id string) error
	Report(ctx context.Context, id string, r lease.Report) error
	ReportProxy(context.Context, fleet.LeaseKey, lease.Report) error
	ReportSession(ctx context.Context, id string, proxy types.NamespacedName, current *fleet.Proxy, r lease.Report) error
	ClearCooldowns(ctx context.Context, key fleet.LeaseKey, target string) error
	ClearTarget(ctx context.Context, target string, keep func(*fleet.Proxy) bool) error

	Epoch() string
	CooldownWindow() time.Duration
	Stats() lease.Stats
	Get(id, principal string) (lease.Lease, error)
	SessionLease(principal, id string) string
	Leases(principal, after string, limit int) (page []lease.Lease, next string)
	Cooldowns(lease.CooldownQuery) (page []lease.ProxyCooldown, more bool)
	InCooldown(hosts []string, keep func(*fleet.Proxy) bool) []lease.HostCooldowns
	Blocks(principal string, keep func(*fleet.Proxy) bool) []lease.Block
	Holders(lease.HolderQuery) (page []lease.Holder, more bool)
	OpenOnEach([]*fleet.Proxy) []int
	LiveOn(fleet.LeaseKey) int
	LiveOnEach([]*fleet.Proxy) []int

	Follow(gateway string) *lease.Feed
	ReportGateway(context.Context, lease.GatewayReport) (map[string]time.Duration, error)
	AwaitGateways(context.Context)
}
