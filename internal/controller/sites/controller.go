// Package sites keeps the operator's index of Sites current, and writes their status.
//
// One Site can shadow any other of its namespace, so every change leads to one pass over all of
// them. Changes that arrive during a pass share the next one.
package sites

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/types"
	toolscache "k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/events"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/manager"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/controller/optional"
	"github.com/egress-proxies/egress-proxies-operator/internal/controller/overlap"
	"github.com/egress-proxies/egress-proxies-operator/internal/controller/rejection"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/pace"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/sitestatus"
)

// +kubebuilder:rbac:groups=crawl.example.com,resources=sites,verbs=list;watch
// +kubebuilder:rbac:groups=crawl.example.com,resources=sites/status,verbs=patch

const (
	loggerName = "sites"
	// retryDelay follows a pass that could not write every status.
	retryDelay = 10 * time.Second
	// writeTimeout keeps an API server that hangs from stopping all later passes.
	writeTimeout = 30 * time.Second
	// writers is how many statuses are written at the same time.
	writers = 8
	// pausePerSite spaces the passes. Each costs the operator and every gateway time for all Sites,
	// so without a pause, applying thousands would keep them busy.
	pausePerSite = 200 * time.Microsecond
)

// Controller is a runnable of Manager. All fields except Namespace are required.
type Controller struct {
	Manager manager.Manager
	// Namespace is empty for all namespaces.
	Namespace string
	// Holder gets its first index when the cache has synced, or when the cluster does not allow
	// Sites to be watched. It keeps the last one while they cannot be.
	Holder *site.Holder
	Pace   *pace.Scheduler
	// Paced is notified when Pace is in use. Without that, the controller has no timer.
	Paced Signal
	// AllowTenantTrust lets insecureSkipVerify take effect.
	AllowTenantTrust bool
	Events           events.EventRecorder
	Clock            clock.Clock
	// Leading reports whether this process may write now. It must not block.
	Leading   func() bool
	Informers optional.Informers
	// Overlap says when to leave a status to another installation.
	Overlap *overlap.Guard

	catalog catalog
}

// NeedLeaderElection is false, so that a standby knows the Sites when it takes over.
func (*Controller) NeedLeaderElection() bool { return false }

// Start blocks until ctx ends.
func (c *Controller) Start(ctx context.Context) error {
	c.catalog.allowTenantTrust = c.AllowTenantTrust
	kind := optional.Kind{
		Object: &v1alpha1.Site{}, List: &v1alpha1.SiteList{}, Namespace: c.Namespace,
		Log: c.Manager.GetLogger().WithName(loggerName), Clock: c.Clock,
		Transform:   c.catalog.compact,
		Warning:     "WARNING: Sites are ignored until their CRD is installed and the operator may list and watch them",
		Unavailable: c.unavailable, Informers: c.Informers,
	}
	kind.Watch(ctx, c.Manager, c.run)
	return nil
}

// unavailable lets the operator serve without Sites.
func (c *Controller) unavailable(error) {
	if c.Holder.Index() == nil {
		c.Holder.Set(site.NewIndex(nil))
	}
}

// run has separate loops, so that slow writes of the status do not delay the rules on their way to
// the gateways.
func (c *Controller) run(ctx context.Context, _ client.Reader, informer cache.Informer) error {
	forIndex, forStatus := NewSignal(), NewSignal()
	c.catalog.reset()
	handler, err := informer.AddEventHandler(c.catalog.handler(forIndex.Notify))
	if err != nil {
		return err
	}
	if !toolscache.WaitForCacheSync(ctx.Done(), handler.HasSynced) {
		return ctx.Err()
	}

	samples := &sampler{pace: c.Pace, sites: c.Holder, clock: c.Clock}
	loops, ctx := errgroup.WithContext(ctx)
	loops.Go(func() error { return c.keepIndex(ctx, forIndex, forStatus) })
	loops.Go(func() error { return samples.run(ctx, c.Paced, forStatus) })
	loops.Go(func() error { return c.keepStatus(ctx, samples, forStatus) })
	return loops.Wait()
}

// Signal has a value if Notify was called since the last one was received.
type Signal chan struct{}

// NewSignal returns a Signal without a value.
func NewSignal() Signal { return make(Signal, 1) }

// Notify does not block.
func (s Signal) Notify() {
	select {
	case s <- struct{}{}:
	default:
	}
}

// keepIndex notifies indexed after each pass.
func (c *Controller) keepIndex(ctx context.Context, changed, indexed Signal) error {
	for {
		// Every new index is sent to every gateway, so a change of status or metadata must not
		// cause one.
		records, index := c.catalog.current()
		if index != c.Holder.Index() {
			c.Holder.Set(index)
		}
		indexed.Notify()

		select {
		case <-c.Clock.After(time.Duration(len(records)) * pausePerSite):
		case <-ctx.Done():
			return ctx.Err()
		}

		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (c *Controller) keepStatus(ctx context.Context, samples *sampler, changed <-chan struct{}) error {
	select {
	case <-c.Manager.Elected():
	case <-ctx.Done():
		return ctx.Err()
	}

	for {
		var retry <-chan time.Time
		reconciling, err := c.writeStatuses(ctx, samples.latest())
		if reconciling || err != nil {
			retry = c.Clock.After(retryDelay)
		}
		if err != nil && ctx.Err() == nil && !errors.Is(err, errNotLeading) {
			c.Manager.GetLogger().WithName(loggerName).Error(err, "could not write the status of a Site")
		}

		select {
		case <-changed:
		case <-retry:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

var errNotLeading = errors.New("this replica may not write now")

// writeStatuses goes on after a failed write, and returns the first error. reconciling says that
// time alone can change a status.
func (c *Controller) writeStatuses(ctx context.Context, paced pacings) (reconciling bool, _ error) {
	var writes errgroup.Group
	writes.SetLimit(writers)
	records, index := c.catalog.current()
	for _, r := range records {
		s := sitestatus.Site{
			Spec:       r.spec,
			Generation: r.generation,
			Conditions: r.status.Conditions,
			Omissions:  r.omissions,
		}
		status := sitestatus.Decide(s, index, paced, c.Clock.Now())
		reconciling = reconciling || meta.IsStatusConditionTrue(status.Conditions, v1alpha1.ConditionReconciling)
		if equality.Semantic.DeepEqual(status, r.status) {
			continue
		}

		if c.isContested(r) {
			reconciling = true
			continue
		}

		writes.Go(func() error {
			if !c.Leading() {
				return errNotLeading
			}
			if err := c.writeStatus(ctx, r, status); err != nil {
				return fmt.Errorf("%s: %w", r.key(), err)
			}
			return nil
		})
	}
	return reconciling, writes.Wait()
}

// isContested reports whether to leave the Site's status to another installation.
func (c *Controller) isContested(r *record) bool {
	// No installation has written a status yet. The Guard remembers every object that it is asked
	// about, which would add a quarter to the memory of each Site.
	if r.status.ObservedGeneration == 0 {
		return false
	}

	seen := overlap.Object{
		Kind:           v1alpha1.KindSite,
		NamespacedName: r.key(),
		UID:            r.uid,
		Version:        r.resourceVersion,
		Generation:     r.generation,
		Status:         &r.status,
	}
	return c.Overlap.WaitIfContested(seen) > 0
}

// writeStatus replaces the status, unless the Site has changed since r.
func (c *Controller) writeStatus(ctx context.Context, r *record, status v1alpha1.SiteStatus) error {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()

	patch, err := json.Marshal([]map[string]any{
		{"op": "replace", "path": "/metadata/resourceVersion", "value": r.resourceVersion},
		{"op": "add", "path": "/status", "value": status},
	})
	if err != nil {
		return err
	}

	s := &v1alpha1.Site{Namespace: r.spec.Namespace, Name: r.spec.Name, UID: r.uid}
	err = c.Manager.GetClient().Status().Patch(ctx, s, client.RawPatch(types.JSONPatchType, patch))
	c.Overlap.Wrote(overlap.ObjectOf(v1alpha1.KindSite, s, &s.Status), err)
	rejection.Report(c.Events, v1alpha1.KindSite, s, "writing the status", err)
	if apierrors.IsConflict(err) || apierrors.IsNotFound(err) {
		return nil // the event of the other write causes another pass
	}
	return err
}
