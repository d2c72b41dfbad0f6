// Package observe detects drift in the instances (VMs, pods or processes) that run proxies. It
// makes one list call per provider and interval, regardless of the fleet's size, and triggers a
// reconcile only for Proxies whose instance differs from their status.
package observe

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"
	"unique"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/clock"
	ctrl "sigs.k8s.io/controller-runtime"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/stagger"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/registry"
)

// Providers lists the configured providers.
type Providers interface {
	All() []registry.Handle
}

// Options configure an Observer. All fields except Metrics are required.
type Options struct {
	Providers Providers
	Store     *fleet.Store
	Clock     clock.WithTicker
	// Interval is the time between two list calls to the same provider.
	Interval time.Duration
	// CallTimeout is the timeout of one list call.
	CallTimeout time.Duration
	// Wake enqueues a reconcile of a Proxy. It must not block.
	Wake func(types.NamespacedName)
	// Metrics may be nil.
	Metrics Recorder
}

// Recorder records metrics about the list calls. Its methods must not block.
type Recorder interface {
	// Listed records a successful list call, with the number of instances that it returned and its
	// start time.
	Listed(providerName string, instances int, began time.Time)
	// ListFailed records a failed list call.
	ListFailed(providerName string)
	// ProviderGone is called when a provider has been removed from the configuration. No further
	// calls for that provider follow.
	ProviderGone(providerName string)
}

type unrecorded struct{}

func (unrecorded) Listed(string, int, time.Time) {}
func (unrecorded) ListFailed(string)             {}
func (unrecorded) ProviderGone(string)           {}

// Observer periodically lists the instances of every provider and caches the results.
type Observer struct {
	o     Options
	nudge chan struct{}

	mu      sync.RWMutex
	current map[string]provider.Provider // by name; list results from any other client are discarded
	seen    map[string]answer            // the last successful list, by provider name
	told    map[string]map[string]told   // watch events since that list, by provider name and instance ID
}

// answer is the cached result of one list call to one provider.
type answer struct {
	// at is when the list call began, or when the provider last postponed the next list call to
	// save API quota.
	at    time.Time
	byUID map[string][]provider.Instance
	// failed is true if a later list call has failed.
	failed bool
}

// New returns an observer.
func New(o Options) *Observer {
	if o.Metrics == nil {
		o.Metrics = unrecorded{}
	}
	return &Observer{
		o: o, nudge: make(chan struct{}, 1),
		current: map[string]provider.Provider{}, seen: map[string]answer{}, told: map[string]map[string]told{},
	}
}

// Nudge tells the observer that the provider configuration has changed. The observer stops watching
// removed providers, and immediately watches and lists new or reconfigured providers. Nudge does
// not block, and may be called before Start.
func (o *Observer) Nudge() {
	select {
	case o.nudge <- struct{}{}:
	default: // a nudge is already pending
	}
}

// NeedLeaderElection returns true, so that only the leader calls the providers' APIs.
func (o *Observer) NeedLeaderElection() bool { return true }

// Start lists the instances of every provider immediately and then at every interval, and watches
// the providers that support it. The list calls are staggered, but a slow provider delays the
// others only briefly. Start blocks until ctx ends and every list call and watch has returned.
func (o *Observer) Start(ctx context.Context) error {
	var lists sync.WaitGroup
	defer lists.Wait()

	w := &watches{running: map[string]*watching{}}
	defer w.all.Wait()

	busy := map[string]chan struct{}{} // semaphores that allow one list call per provider at a time
	tick := o.o.Clock.NewTicker(o.o.Interval)
	defer tick.Stop()

	for all := true; ; {
		handles := o.o.Providers.All()
		fresh := o.follow(ctx, w, handles)
		line := stagger.New()
		for _, h := range handles {
			_, isFresh := fresh[h.Name]
			if !all && !isFresh {
				continue
			}

			free := busy[h.Name]
			if free == nil || isFresh {
				// a reconfigured provider must not wait for its old client's list call, which may hang
				free = make(chan struct{}, 1)
				busy[h.Name] = free
			}

			select {
			case free <- struct{}{}:
			default:
				continue // the previous list call is still running
			}

			lists.Go(func() {
				defer func() { <-free }()
				defer line.Wait(ctx)()
				o.look(ctx, h)
			})
		}

		select {
		case <-ctx.Done():
			return nil
		case <-tick.C():
			all = true
		case <-o.nudge:
			all = false
		}
	}
}

// look lists the instances of one provider, caches the result, and triggers a reconcile of each
// Proxy whose instance has drifted.
func (o *Observer) look(ctx context.Context, h registry.Handle) {
	ctx, cancel := context.WithTimeout(ctx, o.o.CallTimeout)
	defer cancel()

	at := o.o.Clock.Now() // taken before the call, so that the result is at least as recent as this time
	listing, err := h.Provider.ListByTag(provider.WithRoutine(ctx, provider.RoutineDrift))
	if provider.Postponed(err) {
		o.postponed(h, at)
		return
	}

	if err != nil {
		o.failed(ctx, h)
		ctrl.LoggerFrom(ctx).V(1).Info("listing instances failed", "provider",
			h.Name, "class", provider.ClassName(err), "error", err.Error())
		return
	}

	byUID := make(map[string][]provider.Instance, len(listing.Instances))
	for _, inst := range listing.Instances {
		// Intern these strings to save memory. The result stays cached until the next list call,
		// and most instances share the values.
		for _, s := range []*string{
			&inst.Marks.Namespace, &inst.Marks.Installation, &inst.Marks.Cluster, &inst.Marks.Spec,
		} {
			*s = unique.Make(*s).Value()
		}
		byUID[inst.Marks.UID] = append(byUID[inst.Marks.UID], inst)
	}

	o.mu.Lock()
	counts := o.current[h.Name] == h.Provider
	if counts {
		o.seen[h.Name] = answer{at: at, byUID: byUID}
		o.o.Metrics.Listed(h.Name, len(listing.Instances), at)
		o.outdate(h.Name, at)
	}
	o.mu.Unlock()
	if !counts {
		return // the provider was reconfigured or removed during the call
	}

	for _, p := range o.o.Store.OfProvider(h.Name) {
		if p.Attempt == 0 {
			continue
		}
		if concerns(p, byUID[p.UID], listing.Unread) {
			o.o.Wake(p.Key)
		}
	}
}

// postponed keeps the cached list valid while the provider postpones list calls to save API quota.
// If the cache expired, every reconcile would spend a request of its own.
func (o *Observer) postponed(h registry.Handle, at time.Time) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if a, ok := o.seen[h.Name]; ok && !a.failed && o.current[h.Name] == h.Provider {
		a.at = at
		o.seen[h.Name] = a
	}
}

// failed records a failed list call, unless the operator is stopping or the provider was
// reconfigured or removed during the call.
func (o *Observer) failed(ctx context.Context, h registry.Handle) {
	if errors.Is(ctx.Err(), context.Canceled) {
		return
	}

	o.mu.Lock()
	defer o.mu.Unlock()

	if o.current[h.Name] != h.Provider {
		return
	}

	o.o.Metrics.ListFailed(h.Name)
	if a, ok := o.seen[h.Name]; ok {
		a.failed = true
		o.seen[h.Name] = a
	}
}

// concerns reports whether p needs a reconcile, given the instances found for its UID and the
// scopes that the provider could not read.
func concerns(p *fleet.Proxy, found []provider.Instance, unread []string) bool {
	recorded := slices.IndexFunc(found, func(i provider.Instance) bool { return i.ID == p.ProviderID })
	switch {
	case recorded >= 0:
		return len(found) > 1 || differs(p, found[recorded])
	case within(p.ProviderID, unread):
		return false
	}

	// A missing instance is drift only if the Proxy is provisioned. Until then the reconciler polls
	// for the instance at its own pace, which may be slow on purpose.
	return p.Provisioned
}

// within reports whether id lies in one of the scopes. A scope is a sequence of adjacent path
// elements of an ID, such as "zones/b".
func within(id string, scopes []string) bool {
	return slices.ContainsFunc(scopes, func(scope string) bool {
		return strings.Contains("/"+id+"/", "/"+strings.Trim(scope, "/")+"/")
	})
}

// differs reports whether inst differs from what the Proxy's status records. If the Proxy is not
// provisioned, the reconciler already polls an instance that is starting or stopping, so only a
// running instance counts, such as one that came up after the reconciler gave up.
func differs(p *fleet.Proxy, inst provider.Instance) bool {
	if !p.Provisioned {
		return inst.State == provider.StateRunning && !p.Draining && !p.Deleting
	}
	return inst.State != provider.StateRunning || inst.Marks.Attempt != p.Attempt ||
		inst.IP != p.Endpoint.Host || inst.Port != p.Endpoint.Port || inst.ExitAddress != p.ExitAddress
}

// Seen returns the instance with the given ID that belongs to the Proxy with the given UID, from
// the provider's last list and any later watch events. ok is false if there is no list, the
// instance is not in it or has since been deleted, or the list is older than two intervals.
// Postponed list calls reset that age. Seen does not block.
func (o *Observer) Seen(providerName, uid, id string) (inst provider.Instance, ok bool) {
	for _, inst := range o.last(providerName, uid) {
		if inst.ID == id {
			return inst, true
		}
	}
	return provider.Instance{}, false
}

// Strays returns the listed instances of the Proxy with the given UID whose ID is not id, except
// for instances that a watch has since reported as deleted. It does not block.
func (o *Observer) Strays(providerName, uid, id string) []provider.Instance {
	var out []provider.Instance
	for _, inst := range o.last(providerName, uid) {
		if inst.ID != id {
			out = append(out, inst)
		}
	}
	return out
}

// last returns the instances of the Proxy with the given UID from the last list, updated with later
// watch events. It returns nil if the list is older than two intervals.
func (o *Observer) last(providerName, uid string) (out []provider.Instance) {
	o.mu.RLock()
	defer o.mu.RUnlock()

	a, ok := o.seen[providerName]
	if !ok || o.o.Clock.Since(a.at) > 2*o.o.Interval {
		return nil
	}

	later := o.told[providerName]
	for _, inst := range a.byUID[uid] {
		switch t, ok := later[inst.ID]; {
		case !ok:
			out = append(out, inst)
		case !t.Gone && t.Instance.Marks.UID == uid:
			out = append(out, t.Instance)
		}
	}
	return out
}

// String names the observer in logs.
func (o *Observer) String() string { return fmt.Sprintf("observer every %s", o.o.Interval) }
