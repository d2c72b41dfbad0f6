package kubernetes

import (
	"context"
	"fmt"
	"maps"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/utils/ptr"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/message"
)

const (
	// watchSeconds is the timeout after which the API server ends a watch. The watcher then starts
	// again with a new list.
	watchSeconds = 600
	// watchLasted is how long a watch must have run for the backoff to be reset. If such a watch
	// ends without an error, it is restarted immediately.
	watchLasted = 30 * time.Second
	// firstListTimeout limits the list that precedes each watch. The API server needs at most a
	// second per page.
	firstListTimeout = time.Minute
)

// rewatch returns the backoff for restarting a watch that ended early.
func rewatch() wait.Backoff {
	return wait.Backoff{Duration: 500 * time.Millisecond, Factor: 2, Jitter: 0.5, Steps: 8, Cap: 30 * time.Second}
}

// Watch calls tell for each of this installation's Pods in the configured namespaces, and for each
// change, until ctx ends. Secrets are not watched: an instance without a Pod serves no traffic, so
// the next list finds its Secret soon enough. Watch also adds a missing owner to the Pods
// that it lists (see needsNamespaceOwner).
func (p *Provider) Watch(ctx context.Context, tell func(provider.Change)) {
	var all sync.WaitGroup
	for _, namespace := range p.scopes() {
		all.Go(func() {
			w := &watcher{p: p, namespace: namespace, tell: tell, known: map[string]provider.Instance{}}
			w.run(ctx)
		})
	}
	all.Wait()
}

// watcher watches the Pods in one namespace, or in all namespaces if namespace is empty.
type watcher struct {
	p         *Provider
	namespace string
	tell      func(provider.Change)
	// known holds the instances that have been reported to tell and are not gone yet, by ID.
	known map[string]provider.Instance
}

func (w *watcher) run(ctx context.Context) {
	ctx = w.p.calling(ctx, "watch", "")
	pause := rewatch()
	for ctx.Err() == nil {
		began := time.Now()
		err := w.once(ctx)
		if time.Since(began) >= watchLasted {
			pause = rewatch()
			if err == nil {
				continue
			}
		}

		if ctx.Err() == nil && err != nil {
			logger(ctx).V(1).Info("the watch of Pods ended", "namespace", w.namespace,
				"class", provider.ClassName(w.p.fail("watch", "", err)), "error", message.Clean(err.Error()))
		}

		rest := time.NewTimer(pause.Step())
		select {
		case <-ctx.Done():
		case <-rest.C:
		}
		rest.Stop()
	}
}

// once lists and then watches until the watch ends.
func (w *watcher) once(ctx context.Context) error {
	lacking := map[place]*metav1.ObjectMeta{}
	version, err := w.list(ctx, lacking)
	if err != nil {
		return err
	}

	// Patch beside the watch, so that a large fleet does not delay the reports of changes.
	var patching sync.WaitGroup
	defer patching.Wait()

	patching.Go(func() { w.p.patchNamespaceOwners(ctx, lacking) })
	stream, err := w.p.api.watch(ctx, pods, w.namespace, metav1.ListOptions{
		LabelSelector: selector(w.p.owner), ResourceVersion: version, TimeoutSeconds: ptr.To[int64](watchSeconds),
	})
	if err != nil {
		return err
	}
	defer stream.Stop()

	for {
		select {
		case <-ctx.Done():
			return nil
		case e, open := <-stream.ResultChan():
			if !open {
				return nil
			}
			if err := w.take(e); err != nil {
				return err
			}
		}
	}
}

// list reports every existing Pod, and reports as gone the known Pods that no longer exist. It returns
// the resourceVersion to watch from. It adds the Pods that need their namespace as an owner to lacking.
func (w *watcher) list(ctx context.Context, lacking map[place]*metav1.ObjectMeta) (version string, err error) {
	ctx, cancel := context.WithTimeout(ctx, firstListTimeout)
	defer cancel()

	gone := maps.Clone(w.known)
	for next := ""; ; {
		page := &corev1.PodList{}
		if err := w.p.api.list(ctx, pods, w.namespace, w.p.page(next), page); err != nil {
			return "", err
		}

		for i := range page.Items {
			pod := &page.Items[i]
			inst := w.p.ofPod(pod)
			if !w.p.listed(*inst) {
				continue
			}

			delete(gone, inst.ID)
			w.is(inst)
			if needsNamespaceOwner(pod) && provider.NamedFor(inst.ID, inst.Marks.UID) {
				lacking[place{pod.Namespace, pod.Name}] = pod.ObjectMeta.DeepCopy()
			}
		}

		if version, next = page.ResourceVersion, page.Continue; next == "" {
			break
		}
	}

	for _, inst := range gone {
		w.went(&inst)
	}
	return version, nil
}

// take translates one watch event into a provider.Change and reports it.
func (w *watcher) take(e watch.Event) error {
	switch e.Type {
	case watch.Added, watch.Modified, watch.Deleted:
	case watch.Error:
		return &callError{verbWatch, pods, "", apierrors.FromObject(e.Object)}
	default:
		return nil
	}

	pod, ok := e.Object.(*corev1.Pod)
	if !ok {
		return &callError{verbWatch, pods, "", fmt.Errorf("got a %T", e.Object)}
	}

	inst := w.p.ofPod(pod)
	before, known := w.known[inst.ID]
	switch mine := w.p.listed(*inst); {
	case e.Type != watch.Deleted && mine:
		w.is(inst)
	case known && before.Identity == inst.Identity:
		// The Pod was deleted, or has lost the ownership metadata that marks it as ours.
		w.went(&before)
	case mine:
		w.went(inst)
	}
	return nil
}

func (w *watcher) is(inst *provider.Instance) {
	// A Pod with the same name but another UID is a new instance, so first report the previous
	// instance as gone.
	if before, ok := w.known[inst.ID]; ok && before.Identity != inst.Identity {
		w.went(&before)
	}
	w.known[inst.ID] = *inst
	w.tell(provider.Change{Instance: *inst})
}

func (w *watcher) went(inst *provider.Instance) {
	delete(w.known, inst.ID)
	w.tell(provider.Change{Instance: *inst, Gone: true})
}

// watch starts a watch from the resourceVersion in opts. An empty namespace means all namespaces.
func (a *api) watch(ctx context.Context, resource, namespace string, opts metav1.ListOptions) (watch.Interface, error) {
	opts.Watch = true
	stream, err := a.rest.Get().MaxRetries(0).NamespaceIfScoped(namespace, namespace != "").Resource(resource).
		VersionedParams(&opts, a.codec).Watch(quiet(ctx))
	return stream, done(ctx, verbWatch, resource, "", err)
}
