package epxup

import (
	"context"
	"errors"
	"sync"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/tools/cache"
	watchtools "k8s.io/client-go/tools/watch"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

// Member is a Proxy that a pool has created.
type Member struct {
	// Address is empty until the Proxy has an exit address.
	Address string
	// Removed is true once the Proxy drains or is deleted.
	Removed bool
	pool    string
}

// members records the Proxies that the pools have ever created. It watches the API server, because
// a list would miss short-lived ones.
type members struct {
	mu    sync.Mutex
	all   map[types.UID]Member
	ended bool
}

func watchMembers(ctx context.Context, c dynamic.Interface) (*members, error) {
	proxies := c.Resource(v1alpha1.GroupVersion().WithResource("proxies"))
	existing, err := proxies.List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, err
	}
	// The API server ends a watch that falls behind, as it can on a busy machine.
	w, err := watchtools.NewRetryWatcherWithContext(ctx, existing.GetResourceVersion(), &cache.ListWatch{WatchFuncWithContext: proxies.Watch})
	if err != nil {
		return nil, err
	}

	m := &members{all: map[types.UID]Member{}}
	for i := range existing.Items {
		m.record(&existing.Items[i], false)
	}

	go func() {
		defer m.end()
		for event := range w.ResultChan() {
			if proxy, ok := event.Object.(*unstructured.Unstructured); ok {
				m.record(proxy, event.Type == watch.Deleted)
			}
		}
	}()
	return m, nil
}

func (m *members) record(proxy *unstructured.Unstructured, deleted bool) {
	m.mu.Lock()
	defer m.mu.Unlock()

	member := m.all[proxy.GetUID()]
	member.pool = proxy.GetLabels()[v1alpha1.LabelPool]
	if address, found, _ := unstructured.NestedString(proxy.Object, "status", "exitAddress"); found {
		member.Address = address
	}
	_, draining, _ := unstructured.NestedString(proxy.Object, "status", "drainingSince")
	member.Removed = deleted || draining || proxy.GetDeletionTimestamp() != nil
	m.all[proxy.GetUID()] = member
}

func (m *members) end() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.ended = true
}

func (m *members) of(pool string) (found []Member, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.ended {
		return nil, errors.New("the watch of the Proxies has ended early")
	}
	for _, member := range m.all {
		if member.pool == pool {
			found = append(found, member)
		}
	}
	return found, nil
}
