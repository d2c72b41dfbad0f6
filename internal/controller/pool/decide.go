package pool

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"k8s.io/utils/ptr"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
)

// maxActions bounds the writes of one plan, so that a large pool does not hold a worker for long or
// act on old information.
const maxActions = 100

// Settings are the operator's flags that pools depend on.
type Settings struct {
	// ProvisioningTimeout is how long a member may take to become Ready.
	ProvisioningTimeout time.Duration
	// CooldownWindow is how long ban rotation pauses when new members keep getting banned exits.
	CooldownWindow time.Duration
	// Installation is the ID of this installation.
	Installation string
}

// input is everything that a decision depends on. decide changes none of it.
type input struct {
	Settings
	Pool *v1alpha1.ProxyPool
	// Members includes those that are being deleted. Uses and Created have one entry for each.
	Members []*v1alpha1.Proxy
	Uses    []lease.Use
	// Created has the members' creation timestamps, converted to the clock of Now.
	Created []time.Time
	Demand  lease.Demand
	History history
	Now     time.Time
	// Rejected is why the API server rejected the last write of a member or of the finalizer, if it did.
	Rejected explanation
	// RejectedGeneration is the pool's generation at that write.
	RejectedGeneration int64
	// Unowned are the Proxies that come from a pool of this name, and that no pool controls.
	Unowned []*v1alpha1.Proxy
	// HasProvider reports whether this installation can use a provider for the pool.
	HasProvider func(name string) bool
	// Admitted has the results of the dry runs that earlier plans asked for.
	Admitted admittedSpecs
	// Hold asks for a plan without writes to members, because a write has just failed or must come
	// before them.
	Hold bool
}

// plan is what to write, in the order of its fields.
type plan struct {
	status    v1alpha1.ProxyPoolStatus
	deletions []deletion
	creations []creation
	updates   []update
	// dryRuns has, by the name of a placement, a new member to submit to admission without storing it.
	dryRuns map[string]*v1alpha1.Proxy

	// history is the input of the next decision.
	history history
	// skipped names the placements that have just failed.
	skipped []string
	load    int
}

type deletion struct {
	member *v1alpha1.Proxy
	cause  cause
}

type update struct{ from, to *v1alpha1.Proxy }

type creation struct {
	member *v1alpha1.Proxy
	// paid says that it was taken from the hourly budget.
	paid bool
}

func (p *plan) actions() int { return len(p.deletions) + len(p.updates) + len(p.creations) }

// full reports whether the plan can take no further write.
func (d *decision) full() bool { return d.Hold || d.actions() >= maxActions }

// decision is the working state of decide.
type decision struct {
	input
	plan
	rotation   v1alpha1.Rotation
	placements []*placement
	// members are those that are not being deleted, the oldest first.
	members []*member
	// instances counts by provider the members that have or may get an instance, including those
	// that are being deleted.
	instances map[string]int

	desired, surge, unavailable int
	// pausing says that ban rotation has just been paused, so the causes of the members are out of date.
	pausing bool
	// rotationBlock is why a member that should be rotated is not, and creationBlock why a needed
	// member is not created.
	rotationBlock, creationBlock explanation
}

// decide returns what to do about a pool. It is a pure function.
func decide(in input) plan {
	in.Now = in.Now.Truncate(time.Microsecond) // the precision of stored times
	d := &decision{
		input:     in,
		rotation:  ptr.Deref(in.Pool.Spec.Rotation, v1alpha1.Rotation{}),
		instances: map[string]int{},
	}
	d.status = *in.Pool.Status.DeepCopy()
	correctTimes(&d.status, in.Now)
	d.readPlacements()
	d.readMembers()
	if in.Pool.DeletionTimestamp.IsZero() {
		d.classify()
		d.reviewPlacements()
		d.tryNewCheck()
		d.size()
		d.markSurplus()
		d.remove()
		d.create()
		d.update()
	} else {
		for ; len(d.members) > 0 && !d.full(); d.members = d.members[1:] {
			d.deletions = append(d.deletions, deletion{d.members[0].Proxy, causePoolDeleted})
		}
	}

	d.summarize()
	d.reportUnowned()
	d.progress().Set(&d.status.Conditions, in.Pool.Generation, in.Now)
	return d.plan
}

func (d *decision) readMembers() {
	prefix := namePrefix(d.Pool)
	for i, p := range d.Members {
		d.status.LastOrdinal = max(d.status.LastOrdinal, ordinalOf(prefix, p))
		m := newMember(p, d.Uses[i], d.Created[i])
		m.hasProvider = d.HasProvider(p.Spec.Provider)
		if !p.DeletionTimestamp.IsZero() {
			if m.everReady() {
				d.instances[p.Spec.Provider]++
			}
			if pl := d.placementNamed(p.Labels[v1alpha1.LabelPoolPlacement]); pl != nil {
				pl.terminating++
			}
			continue
		}

		if !m.refused() {
			d.instances[p.Spec.Provider]++
		}
		m.placement = d.placementOf(p)
		d.compareCheck(m)
		m.ownership = ownershipOf(p, d.Installation)
		d.members = append(d.members, m)
	}

	slices.SortFunc(d.members, func(a, b *member) int {
		return cmp.Or(a.CreationTimestamp.Compare(b.CreationTimestamp.Time),
			cmp.Compare(len(a.Name), len(b.Name)), cmp.Compare(a.Name, b.Name))
	})
}

func (d *decision) placementNamed(name string) *placement {
	if i := slices.IndexFunc(d.placements, func(p *placement) bool { return p.name == name }); i >= 0 {
		return d.placements[i]
	}
	return nil
}

// create adds members until every one that stays or must go has a place or a replacement, within
// the surge.
func (d *decision) create() {
	keep := filter(d.members, kept)
	for _, m := range keep {
		// A member that the pool must not replace stays even if it matches no placement.
		if m.placement != nil {
			m.placement.share++
		}
	}

	missing := d.desired - len(keep)
	// Filling a gap and replacing an outdated member are free.
	free := missing - count(d.members, budgeted)

	// A banned member is of no use to the requests that wait for its site, so its replacement does
	// not wait for room.
	uncounted := count(d.members, func(m *member) bool { return d.mayExceedSurge(m) && m.use.Awaited })
	room := d.desired + d.surge + uncounted - len(d.members)
	for n := 0; n < min(missing, room) && !d.full(); n++ {
		p := d.choose()
		if p == nil {
			d.creationBlock = d.whyClosed()
			return
		}
		if n >= free && (d.pausing || !d.spend()) {
			return
		}

		name := namePrefix(d.Pool) + strconv.FormatInt(d.status.LastOrdinal+int64(n)+1, 10)
		d.creations = append(d.creations, creation{p.newMember(d.Pool, name), n >= free})
		p.share++
		d.instances[p.spec.Provider]++
	}
}
