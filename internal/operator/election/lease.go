package election

import (
	"context"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/resourceversion"
	"k8s.io/utils/ptr"
)

// These are the permissions in the operator's own namespace. RBAC cannot limit a creation to a
// name. The resource name in the second rule is the default of --leader-election-id.
//
// +kubebuilder:rbac:groups=coordination.k8s.io,resources=leases,verbs=create,namespace=egress-proxies-system
// +kubebuilder:rbac:groups=coordination.k8s.io,resources=leases,resourceNames=egress-proxies-operator,verbs=get;update,namespace=egress-proxies-system

// annotationWriteTest is the annotation that a standby writes to the Lease, to find out whether the
// API server would accept the current leader's renewals.
const annotationWriteTest = "crawl.example.com/write-test"

// Leases is the part of client-go's client for the Leases of one namespace that an election uses.
type Leases interface {
	Get(ctx context.Context, name string, opts metav1.GetOptions) (*coordinationv1.Lease, error)
	Create(ctx context.Context, lease *coordinationv1.Lease, opts metav1.CreateOptions) (*coordinationv1.Lease, error)
	Update(ctx context.Context, lease *coordinationv1.Lease, opts metav1.UpdateOptions) (*coordinationv1.Lease, error)
}

// leaseObject reads and writes the Lease for one replica. Each write is conditional on the version
// that was last read or written. Its methods block for at most timing.timeout.
type leaseObject struct {
	leases Leases
	name   string
	self   string
	timing timing
	// known is the Lease as it was last read or written, or nil if the Lease is missing.
	known *coordinationv1.Lease
}

func (l *leaseObject) read(ctx context.Context) (record, error) {
	ctx, done := closeOnTimeout(ctx, l.timing.timeout)
	defer done()

	lease, err := l.leases.Get(ctx, l.name, metav1.GetOptions{})
	switch {
	case err == nil:
		l.known = lease
	// A 404 means that the Lease is missing only if it comes from the API server, and not from a
	// load balancer.
	case apierrors.IsNotFound(err) && !apierrors.IsUnexpectedServerError(err):
		l.known = nil
	default:
		return record{}, err
	}
	return recordOf(l.known), nil
}

// hold takes or renews the Lease, and creates it if it is missing.
func (l *leaseObject) hold(ctx context.Context) error {
	return l.write(ctx, func(lease *coordinationv1.Lease) {
		now, spec := metav1.NowMicro(), &lease.Spec
		if ptr.Deref(spec.HolderIdentity, "") != l.self {
			spec.LeaseTransitions = new(ptr.Deref(spec.LeaseTransitions, -1) + 1)
			spec.HolderIdentity = &l.self
			spec.AcquireTime = &now
		}
		spec.RenewTime = &now
		spec.LeaseDurationSeconds = new(int32(l.timing.term / time.Second)) //nolint:gosec // it is at most five minutes
	})
}

// release lets a standby take the Lease at once.
func (l *leaseObject) release(ctx context.Context) error {
	return l.write(ctx, func(lease *coordinationv1.Lease) {
		lease.Spec.HolderIdentity = new("")
		lease.Spec.LeaseDurationSeconds = new(int32(1))
	})
}

// annotate tests whether writes work, by setting an annotation on the Lease without changing its
// holder. It is a real write, because a dry run would succeed while etcd is full.
func (l *leaseObject) annotate(ctx context.Context) error {
	return l.write(ctx, func(lease *coordinationv1.Lease) {
		metav1.SetMetaDataAnnotation(&lease.ObjectMeta, annotationWriteTest, time.Now().UTC().Format(time.RFC3339Nano))
	})
}

func (l *leaseObject) write(ctx context.Context, change func(*coordinationv1.Lease)) (err error) {
	ctx, done := closeOnTimeout(ctx, l.timing.timeout)
	defer done()

	lease := l.known.DeepCopy()
	if lease == nil {
		lease = &coordinationv1.Lease{Name: l.name}
		change(lease)
		lease, err = l.leases.Create(ctx, lease, metav1.CreateOptions{})
	} else {
		change(lease)
		lease, err = l.leases.Update(ctx, lease, metav1.UpdateOptions{})
	}
	if err == nil {
		l.known = lease
	}
	return err
}

// isOutdated reports whether a write was rejected only because the Lease has changed since it was read.
func isOutdated(err error) bool { return apierrors.IsConflict(err) || apierrors.IsAlreadyExists(err) }

// wasSetBack reports whether the Lease after cannot be a later version of the Lease before, which
// means that the API server was restored from a backup. Nil stands for a missing Lease.
func wasSetBack(before, after *coordinationv1.Lease) bool {
	if before == nil || after == nil {
		return before != nil
	}

	// To detect a restore from a backup, check both the resource version and the renewal time. A
	// replica may have written to the restored Lease already, so either check alone can miss the
	// restore.
	order, err := resourceversion.CompareResourceVersion(after.ResourceVersion, before.ResourceVersion)
	if err == nil && order < 0 {
		return true
	}
	earlier, later := recordOf(before), recordOf(after)
	return later.holder == earlier.holder && later.renewed < earlier.renewed
}
