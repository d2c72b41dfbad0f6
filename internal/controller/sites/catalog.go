package sites

import (
	"maps"
	"reflect"
	"slices"
	"sync"
	"unique"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	toolscache "k8s.io/client-go/tools/cache"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site/siteobject"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/sitestatus"
)

// record is all that the operator keeps of a Site. The informer stores it in place of the object,
// which is several times as large. It is immutable.
type record struct {
	// spec is shared with the index, and with later records of the Site until it changes.
	spec            *site.Spec
	uid             types.UID
	resourceVersion string
	generation      int64
	status          v1alpha1.SiteStatus
	// omissions are what the operator has left out of spec.
	omissions []sitestatus.Omission
}

func (r *record) key() types.NamespacedName {
	return types.NamespacedName{Namespace: r.spec.Namespace, Name: r.spec.Name}
}

// GetObjectMeta is how the informer reads the name and the version.
func (r *record) GetObjectMeta() metav1.Object {
	return &metav1.ObjectMeta{Namespace: r.spec.Namespace, Name: r.spec.Name, ResourceVersion: r.resourceVersion}
}

// catalog has the current records and their index. It is safe for concurrent use, and the zero
// value is empty.
type catalog struct {
	// allowTenantTrust is set before the first use.
	allowTenantTrust bool

	mu      sync.Mutex
	records map[types.NamespacedName]*record
	// index is nil after a spec has changed.
	index *site.Index
}

// compact is the informer's transform. It may get its own result again.
func (c *catalog) compact(object any) (any, error) {
	s, isSite := object.(*v1alpha1.Site)
	if !isSite {
		return object, nil
	}

	r := &record{
		spec:            siteobject.Spec(s),
		uid:             s.UID,
		resourceVersion: s.ResourceVersion,
		generation:      s.Generation,
		status:          s.Status,
	}
	r.spec.UnverifiedHosts, r.omissions = sitestatus.UnverifiedHosts(s, c.allowTenantTrust)
	r.spec.Namespace = unique.Make(s.Namespace).Value()
	r.status.Conditions = slices.Clone(s.Status.Conditions) // the decoder has left room for more

	for i := range r.status.Conditions {
		condition := &r.status.Conditions[i]
		for _, text := range []*string{
			&condition.Type, (*string)(&condition.Status), &condition.Reason, &condition.Message,
		} {
			*text = unique.Make(*text).Value()
		}
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	if old := c.records[r.key()]; old != nil && reflect.DeepEqual(old.spec, r.spec) {
		r.spec = old.spec
	}
	return r, nil
}

// handler keeps c current, and calls changed after each event.
func (c *catalog) handler(changed func()) toolscache.ResourceEventHandler {
	put := func(object any) {
		if r, ok := object.(*record); ok {
			c.put(r)
			changed()
		}
	}

	remove := func(object any) {
		if name, err := toolscache.DeletionHandlingObjectToName(object); err == nil {
			c.remove(name.AsNamespacedName())
			changed()
		}
	}
	return toolscache.ResourceEventHandlerFuncs{
		AddFunc:    put,
		UpdateFunc: func(_, object any) { put(object) },
		DeleteFunc: remove,
	}
}

func (c *catalog) put(r *record) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if old := c.records[r.key()]; old == nil || old.spec != r.spec {
		c.index = nil
	}
	if c.records == nil {
		c.records = map[types.NamespacedName]*record{}
	}
	c.records[r.key()] = r
}

func (c *catalog) remove(key types.NamespacedName) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.records, key)
	c.index = nil
}

// reset prepares for a new informer, which does not report the deletions that it has missed.
func (c *catalog) reset() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.records = nil
	c.index = nil
}

// current returns all records and their index, which stays the same one until a spec changes.
func (c *catalog) current() ([]*record, *site.Index) {
	c.mu.Lock()
	defer c.mu.Unlock()

	records := slices.AppendSeq(make([]*record, 0, len(c.records)), maps.Values(c.records))
	if c.index == nil {
		specs := make([]*site.Spec, len(records))
		for i, r := range records {
			specs[i] = r.spec
		}
		c.index = site.NewIndex(specs)
	}
	return records, c.index
}
