package providerhealth

import (
	"context"
	"fmt"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/controller/rejection"
)

// The RBAC permissions that the monitor needs. Without them the operator still works, and logs
// which permission is missing.
//
// +kubebuilder:rbac:groups=crawl.example.com,resources=providerhealths,verbs=get;list;create;delete
// +kubebuilder:rbac:groups=crawl.example.com,resources=providerhealths/status,verbs=update
// +kubebuilder:rbac:groups=events.k8s.io,resources=events,verbs=create;patch

const (
	// apiTimeout bounds each call to the API server.
	apiTimeout = 10 * time.Second
	// pageSize bounds how many objects one call lists.
	pageSize = 500
)

// objects caches the metadata of the cluster's ProviderHealth objects by name. It is refreshed at
// the start of each round.
type objects struct {
	known map[string]metav1.ObjectMeta
	// failure is the error of the last list call, or nil if that call succeeded.
	failure error
	// said is the last failure message that was logged. It keeps the same message from being logged
	// again.
	said string
}

// look lists the metadata of all ProviderHealth objects. This one list shows which objects were
// deleted, were changed by another writer, or belong to another installation.
func (m *Monitor) look(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, apiTimeout)
	defer cancel()

	known := map[string]metav1.ObjectMeta{}
	list := &metav1.PartialObjectMetadataList{}
	for next := true; next; next = list.Continue != "" {
		list.SetGroupVersionKind(v1alpha1.GroupVersion().WithKind("ProviderHealthList"))
		if err := m.o.Live.List(ctx, list, client.Limit(pageSize), client.Continue(list.Continue)); err != nil {
			m.objects.known, m.objects.failure = nil, err
			m.complain(ctx, "list", err)
			return
		}

		for _, o := range list.Items {
			known[o.Name] = o.ObjectMeta
		}
	}
	m.objects.known, m.objects.failure = known, nil
}

// hopeless reports whether an API server error will persist until an administrator fixes the RBAC
// rules or installs the CRD.
func hopeless(err error) bool {
	return apierrors.IsForbidden(err) || meta.IsNoMatchError(err) || apierrors.IsNotFound(err)
}

// complain logs why ProviderHealth objects cannot be written, unless the same message was logged
// last time.
func (m *Monitor) complain(ctx context.Context, verb string, err error) {
	if ctx.Err() != nil && ctx.Err() != context.DeadlineExceeded {
		return
	}

	text, why := "ProviderHealth objects cannot be written; checks, metrics and circuit breakers continue without them", err.Error()
	switch {
	case apierrors.IsForbidden(err):
		text = "WARNING: " + text + ". The operator lacks permission to " + verb +
			" providerhealths.crawl.example.com cluster-wide; grant it to get these objects"
	case meta.IsNoMatchError(err) || verb == "list" && apierrors.IsNotFound(err):
		text = "WARNING: " + text + ". The CustomResourceDefinition is not installed"
	}

	if said := text + why; m.objects.said != said {
		m.objects.said = said
		ctrl.LoggerFrom(ctx).Info(text, "verb", verb, "error", why)
	}
}

// ours reports whether this installation made the object.
func (m *Monitor) ours(o metav1.Object) bool {
	return o.GetLabels()[v1alpha1.LabelInstallation] == m.o.Owner.Installation
}

// sweep deletes this installation's ProviderHealth objects whose provider is no longer configured.
func (m *Monitor) sweep(ctx context.Context, configured map[string]bool) {
	for name, known := range m.objects.known {
		if configured[name] || !m.ours(&known) || known.DeletionTimestamp != nil {
			continue // an object that is already being deleted only waits for its finalizers
		}

		err := m.remove(ctx, known)
		rejection.Report(m.o.Events, "ProviderHealth", &known, "deleting the ProviderHealth of a removed provider", err)
		switch {
		case err == nil:
			delete(m.objects.known, name)
			ctrl.LoggerFrom(ctx).Info("deleted the ProviderHealth of a removed provider", "provider", name)
		case apierrors.IsConflict(err): // the object has changed, so the next round checks it again
		default:
			m.complain(ctx, "delete", err)
		}
	}
}

func (m *Monitor) remove(ctx context.Context, known metav1.ObjectMeta) error {
	ctx, cancel := context.WithTimeout(ctx, apiTimeout)
	defer cancel()

	obj := &v1alpha1.ProviderHealth{Name: known.Name}
	// The preconditions protect an object that has been recreated, or relabeled for another
	// installation, since it was listed.
	return client.IgnoreNotFound(m.o.Client.Delete(ctx, obj, client.Preconditions{
		UID:             &known.UID,
		ResourceVersion: &known.ResourceVersion,
	}))
}

// recall brings e.stored up to date with this round's list. It fetches the object only if its UID
// or resourceVersion has changed.
func (m *Monitor) recall(ctx context.Context, e *entry, name string) {
	known, there := m.objects.known[name]
	switch {
	case m.objects.failure != nil:
		return
	case !there:
		e.stored, e.foreign = nil, ""
		return
	case !m.ours(&known):
		m.claim(ctx, e, &known)
		return
	case e.stored != nil && e.stored.UID == known.UID && e.stored.ResourceVersion == known.ResourceVersion:
		return
	}
	m.reread(ctx, e, name)
}

// reread fetches the ProviderHealth from the API server into e.stored. It returns false if the read
// failed or the object does not belong to this installation.
func (m *Monitor) reread(ctx context.Context, e *entry, name string) bool {
	ctx, cancel := context.WithTimeout(ctx, apiTimeout)
	defer cancel()

	obj := &v1alpha1.ProviderHealth{}
	err := m.o.Live.Get(ctx, client.ObjectKey{Name: name}, obj)
	switch {
	case apierrors.IsNotFound(err):
		e.stored, e.foreign = nil, ""
		delete(m.objects.known, name)
		return true
	case err != nil:
		m.complain(ctx, "get", err)
		return false
	}

	m.objects.known[name] = obj.ObjectMeta
	if !m.ours(obj) {
		m.claim(ctx, e, obj)
		return false
	}

	e.stored, e.foreign = obj, ""
	e.remember()
	return true
}

// claim records that the ProviderHealth does not belong to this installation, and reports the name
// conflict once for each object.
func (m *Monitor) claim(ctx context.Context, e *entry, o metav1.Object) {
	e.stored = nil
	if e.foreign == o.GetUID() {
		return
	}

	e.foreign = o.GetUID()
	whose := "something other than the operator"
	if id := o.GetLabels()[v1alpha1.LabelInstallation]; id != "" {
		whose = fmt.Sprintf("installation %q", cut(id, 63))
	}

	note := fmt.Sprintf("this object was created by %s; installation %q has a provider with the same name and cannot report its health here",
		whose, m.o.Owner.Installation)
	ctrl.LoggerFrom(ctx).Info("WARNING: "+note, "provider", o.GetName())
	m.event(o, warning, EventNameConflict, note)
}
