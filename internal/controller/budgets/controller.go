// Package budgets gives the operator's budget.Book the current Budgets, and writes what the Book
// has counted to their status. If no store has a Budget's spending, the Book resumes from that status.
package budgets

import (
	"context"

	"golang.org/x/sync/errgroup"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	toolscache "k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/events"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/manager"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/controller/optional"
	"github.com/egress-proxies/egress-proxies-operator/internal/controller/overlap"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/budgetstatus"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/keeper"
)

// +kubebuilder:rbac:groups=crawl.example.com,resources=budgets,verbs=list;watch
// +kubebuilder:rbac:groups=crawl.example.com,resources=budgets/status,verbs=patch

const loggerName = "budgets"

// Controller is a runnable of Manager. All fields except Namespace are required.
type Controller struct {
	Manager manager.Manager
	// Namespace is empty for all namespaces.
	Namespace string
	// Book gets its first Budgets when the cache has synced, or when the cluster does not allow
	// them to be watched.
	Book *budget.Book
	// Keeper loads and saves the Book.
	Keeper *keeper.Keeper
	Fleet  *fleet.Store
	// Synced is closed once Fleet has every Proxy.
	Synced <-chan struct{}
	Events events.EventRecorder
	Clock  clock.Clock
	// Leading reports whether this process may write now. It must not block.
	Leading   func() bool
	Informers optional.Informers
	// Overlap says when to leave a status to another installation.
	Overlap *overlap.Guard
}

// NeedLeaderElection is false, so that a standby knows the Budgets when it takes over.
func (*Controller) NeedLeaderElection() bool { return false }

// Start blocks until ctx ends.
func (c *Controller) Start(ctx context.Context) error {
	kind := optional.Kind{
		Object: &v1alpha1.Budget{}, List: &v1alpha1.BudgetList{}, Namespace: c.Namespace,
		Log: c.Manager.GetLogger().WithName(loggerName), Clock: c.Clock,
		Warning:     "WARNING: Budgets are ignored until their CRD is installed and the operator may list and watch them",
		Unavailable: c.unavailable, Informers: c.Informers,
	}
	kind.Watch(ctx, c.Manager, c.run)
	return nil
}

// unavailable keeps the known Budgets if only the permission is lost, because they still exist and
// should still limit the spending.
func (c *Controller) unavailable(err error) {
	if c.Book.Budgets() == nil || !apierrors.IsForbidden(err) {
		budgetstatus.Publish(c.Book, nil)
	}
}

// run has separate loops, so that slow writes of the status do not delay a Budget on its way to the
// gateways.
func (c *Controller) run(ctx context.Context, objects client.Reader, informer cache.Informer) error {
	forBook, forStatus := make(chan struct{}, 1), make(chan struct{}, 1)
	notify := func(any) {
		for _, changed := range []chan struct{}{forBook, forStatus} {
			select {
			case changed <- struct{}{}:
			default:
			}
		}
	}
	_, err := informer.AddEventHandler(toolscache.ResourceEventHandlerFuncs{
		AddFunc:    notify,
		UpdateFunc: func(_, o any) { notify(o) },
		DeleteFunc: notify,
	})
	if err != nil {
		return err
	}

	loops, ctx := errgroup.WithContext(ctx)
	loops.Go(func() error { return c.keepBook(ctx, objects, forBook) })
	loops.Go(func() error { return c.keepStatus(ctx, objects, forStatus) })
	return loops.Wait()
}

func (c *Controller) keepBook(ctx context.Context, objects client.Reader, changed <-chan struct{}) error {
	for {
		all, err := c.list(ctx, objects)
		if err != nil {
			return err
		}

		var specs []*budget.Spec
		for i := range all {
			// A standby does this too, so that it knows the spending before it gives any allowance.
			budgetstatus.Resume(c.Book, &all[i], c.Clock.Now())
			specs = append(specs, budgetstatus.SpecOf(&all[i]))
		}
		budgetstatus.Publish(c.Book, specs)

		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// list returns all Budgets. They share memory with the cache and must not be changed.
func (c *Controller) list(ctx context.Context, objects client.Reader) ([]v1alpha1.Budget, error) {
	var all v1alpha1.BudgetList
	err := objects.List(ctx, &all, client.InNamespace(c.Namespace), client.UnsafeDisableDeepCopy)
	return all.Items, err
}
