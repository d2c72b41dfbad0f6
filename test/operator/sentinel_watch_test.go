package operator

import (
	"encoding/json"
	"fmt"
	"strings"
	"sync"

	eventsv1 "k8s.io/api/events/v1"
	"k8s.io/apimachinery/pkg/watch"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/controlplane"
)

// objectRecorder records everything that the operator has written to Events and to the status of
// Proxies and ProviderHealth objects.
type objectRecorder struct {
	mu   sync.Mutex
	said map[string]bool
	// reasons holds the reasons of the Events and conditions.
	reasons map[string]bool
}

// watchAll records what the world's operators write until the test ends.
func (x *secretsWorld) watchAll() *objectRecorder {
	x.Helper()
	w := &objectRecorder{said: map[string]bool{}, reasons: map[string]bool{}}
	for _, list := range []client.ObjectList{&v1alpha1.ProxyList{}, &v1alpha1.ProviderHealthList{}, &eventsv1.EventList{}} {
		events, err := x.c.Watch(x.Context(), list, controlplane.FromCache())
		fatal(x.T, err)
		go func() {
			for e := range events.ResultChan() {
				w.take(e, x.ns)
			}
		}()
	}
	return w
}

func (w *objectRecorder) take(e watch.Event, namespace string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch o := e.Object.(type) {
	case *v1alpha1.Proxy:
		if o.Namespace == namespace {
			status := o.Status.DeepCopy()
			status.Replaced = "" // This field copies the user's own annotation.
			w.keep(status)
			for _, c := range status.Conditions {
				w.reasons[c.Reason] = true
			}
		}
	case *v1alpha1.ProviderHealth:
		if strings.HasPrefix(o.Name, namespace) {
			w.keep(o.Status)
			for _, c := range o.Status.Conditions {
				w.reasons[c.Reason] = true
			}
		}
	case *eventsv1.Event:
		if o.Namespace == namespace || strings.HasPrefix(o.Regarding.Name, namespace) {
			w.keep(o)
			w.reasons[o.Reason] = true
		}
	}
}

func (w *objectRecorder) keep(v any) {
	data, err := json.Marshal(v)
	if err != nil {
		data = []byte(fmt.Sprint(v))
	}
	w.said[string(data)] = true
}

// all returns everything that was recorded.
func (w *objectRecorder) all() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	var b strings.Builder
	for text := range w.said {
		b.WriteString(text + "\n")
	}
	return b.String()
}

func (w *objectRecorder) has(reason string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.reasons[reason]
}
