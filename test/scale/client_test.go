package scale

import (
	"context"
	"errors"
	"strings"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

// roundTrip is how long a request to the API server takes.
const roundTrip = 5 * time.Millisecond

// link is the operator's connection to the API server. Tests can make it fail. It records every
// successful write.
type link struct {
	server *server

	mu     sync.Mutex
	state  linkState
	writes []write
	failed int // the number of writes that did not reach the server
}

type linkState int

const (
	linkUp linkState = iota
	// linkRefused makes each request fail after a second.
	linkRefused
	// linkHangs accepts requests, but never responds to them.
	linkHangs
)

var errLink = errors.New("dial tcp 192.0.2.1:6443: connect: connection refused")

// write is a change of a Proxy that the operator made.
type write struct {
	at     time.Time
	key    types.NamespacedName
	status bool
	// before and after are the stored objects.
	before, after *v1alpha1.Proxy
}

func (l *link) set(s linkState) {
	l.mu.Lock()
	l.state = s
	l.mu.Unlock()
	l.server.silence(s != linkUp)
}

// transmit waits for as long as a request takes in the link's current state, and returns its error.
func (l *link) transmit(ctx context.Context) error {
	l.mu.Lock()
	state := l.state
	l.mu.Unlock()

	delay, result := roundTrip, error(nil)
	switch state {
	case linkUp:
	case linkRefused:
		delay, result = time.Second, errLink
	case linkHangs:
		delay, result = time.Minute, errLink // the server's own timeout
	}

	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(delay):
	}
	return result
}

func (l *link) patch(ctx context.Context, obj client.Object, patch client.Patch, status bool) error {
	p := obj.(*v1alpha1.Proxy)
	data, err := patch.Data(obj)
	if err != nil {
		return err
	}

	if err := l.transmit(ctx); err != nil {
		l.mu.Lock()
		l.failed++
		l.mu.Unlock()
		return err
	}

	key := client.ObjectKeyFromObject(p)
	before, err := l.server.get(kindProxy, key)
	if err != nil {
		return err
	}
	after, err := l.server.patch(key, data, status)
	if err != nil {
		return err
	}

	l.mu.Lock()
	l.writes = append(l.writes, write{time.Now(), key, status, before.(*v1alpha1.Proxy), after})
	l.mu.Unlock()
	after.DeepCopyInto(p)
	return nil
}

// since returns the successful writes at or after the given time.
func (l *link) since(t time.Time) (found []write) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, w := range l.writes {
		if !w.at.Before(t) {
			found = append(found, w)
		}
	}
	return found
}

// live reads directly from the server, without a cache.
type live struct{ *link }

// Get implements client.Reader.
func (l live) Get(ctx context.Context, key client.ObjectKey, into client.Object, _ ...client.GetOption) error {
	if err := l.transmit(ctx); err != nil {
		return err
	}
	found, err := l.server.get(kindProxy, key)
	if err != nil {
		return err
	}

	switch o := into.(type) {
	case *v1alpha1.Proxy:
		found.(*v1alpha1.Proxy).DeepCopyInto(o)
	case *metav1.PartialObjectMetadata:
		o.ObjectMeta = *found.(*v1alpha1.Proxy).ObjectMeta.DeepCopy()
	default:
		panic("only Proxies are read live")
	}
	return nil
}

// List implements client.Reader. Only the orphan collector lists live, and only metadata.
func (l live) List(ctx context.Context, into client.ObjectList, _ ...client.ListOption) error {
	if err := l.transmit(ctx); err != nil {
		return err
	}
	list, ok := into.(*metav1.PartialObjectMetadataList)
	if !ok || !strings.HasPrefix(list.Kind, "Proxy") {
		panic("only the metadata of Proxies is listed live")
	}

	all, version := l.server.list(kindProxy)
	list.ResourceVersion = version
	for _, o := range all {
		list.Items = append(list.Items, metav1.PartialObjectMetadata{ObjectMeta: *o.(*v1alpha1.Proxy).ObjectMeta.DeepCopy()})
	}
	return nil
}

// operatorClient is the manager's client. It reads from the cache and writes to the server. It
// implements only the methods that the operator uses.
type operatorClient struct {
	client.Client
	cached client.Reader
	link   *link
}

// Get implements client.Client.
func (c *operatorClient) Get(ctx context.Context, key client.ObjectKey, into client.Object, opts ...client.GetOption) error {
	return c.cached.Get(ctx, key, into, opts...)
}

// List implements client.Client.
func (c *operatorClient) List(ctx context.Context, into client.ObjectList, opts ...client.ListOption) error {
	return c.cached.List(ctx, into, opts...)
}

// Patch implements client.Client.
func (c *operatorClient) Patch(ctx context.Context, obj client.Object, patch client.Patch, _ ...client.PatchOption) error {
	return c.link.patch(ctx, obj, patch, false)
}

// Status implements client.Client.
func (c *operatorClient) Status() client.SubResourceWriter { return statusWriter{link: c.link} }

type statusWriter struct {
	client.SubResourceWriter
	link *link
}

// Patch implements client.SubResourceWriter.
func (w statusWriter) Patch(ctx context.Context, obj client.Object, patch client.Patch, _ ...client.SubResourcePatchOption) error {
	return w.link.patch(ctx, obj, patch, true)
}

// provisioned returns the Provisioned condition of p, or a zero condition if p has none.
func provisioned(p *v1alpha1.Proxy) metav1.Condition {
	return condition(p, v1alpha1.ConditionProvisioned)
}

// healthy returns the Healthy condition of p.
func healthy(p *v1alpha1.Proxy) metav1.Condition { return condition(p, v1alpha1.ConditionHealthy) }

func condition(p *v1alpha1.Proxy, kind string) metav1.Condition {
	if c := meta.FindStatusCondition(p.Status.Conditions, kind); c != nil {
		return *c
	}
	return metav1.Condition{}
}

// failures returns how many writes did not reach the server.
func (l *link) failures() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.failed
}
