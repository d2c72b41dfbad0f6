// Package served changes the Sites and Budgets of a running epx serve, which has no Kubernetes API.
// It writes to the data directory, so only the user of the host can do that.
package served

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/await"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/apiobjects"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/embedded"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/standalone"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// longestWait bounds the wait for epx serve, which needs two seconds on a file system that reports
// no changes.
const longestWait = 30 * time.Second

// Store is the epx serve that a command is meant for.
type Store struct {
	// Namespace is the one for changes: that of --namespace, or else that of the list.
	Namespace string

	dir standalone.Dir
	// own connects to the local API, whatever the environment has.
	own  *factory.Installation
	wait time.Duration
}

// Open returns nil if commands are not meant for an epx serve on this host.
func Open(in *factory.Installation) (*Store, error) {
	dir, up, err := in.Local()
	if err != nil || up == nil || !up.Serves() {
		return nil, nil //nolint:nilerr // the command goes on to Installation.Kube, which has the same error
	}
	if err := in.CheckSameAPI(dir, up); err != nil {
		return nil, err
	}

	loaded, err := dir.Loaded()
	if err != nil {
		return nil, err
	}

	return &Store{
		Namespace: cmp.Or(in.Namespace(), loaded.Namespace, metav1.NamespaceDefault),
		dir:       dir,
		own:       in.Pin(dir),
		wait:      longestWait,
	}, nil
}

// WaitAs makes Change follow --no-wait and --timeout.
func (s *Store) WaitAs(flags await.Flags) {
	s.wait = max(min(flags.Timeout, longestWait), time.Millisecond)
	if flags.NoWait {
		s.wait = 0
	}
}

// Try is Change as a dry run, which stores nothing and does not block.
func (s *Store) Try(_ context.Context, change func(*Objects) error) error {
	stored := embedded.ReadStored(s.dir.StoredObjects())
	if stored.Err != nil {
		return stored.Err
	}

	all, err := ParseObjects(s.dir, stored.Data)
	if err != nil {
		return err
	}
	return change(all)
}

// Change stores what change makes of the objects, or nothing if that fails. No other command
// changes them meanwhile. It blocks until the gateway applies the result.
func (s *Store) Change(ctx context.Context, change func(*Objects) error) error {
	return s.dir.ChangeObjects(ctx, s.wait, func(data []byte) ([]byte, error) {
		all, err := ParseObjects(s.dir, data)
		if err != nil {
			return nil, err
		}
		if err := change(all); err != nil {
			return nil, err
		}
		return all.Format()
	})
}

// ReadStatus gives a Site or a Budget the status that it has now. It leaves one as it is that is
// not in use.
func (s *Store) ReadStatus(ctx context.Context, object kube.Object) error {
	switch object := object.(type) {
	case *v1alpha1.Site:
		var all v1alpha1.SiteList
		err := s.List(ctx, &all, kube.InNamespace(object.Namespace))
		if i := slices.IndexFunc(all.Items, func(other v1alpha1.Site) bool {
			return other.Name == object.Name
		}); i >= 0 {
			object.Status = all.Items[i].Status
		}
		return err
	case *v1alpha1.Budget:
		var all v1alpha1.BudgetList
		err := s.List(ctx, &all, kube.InNamespace(object.Namespace))
		if i := slices.IndexFunc(all.Items, func(other v1alpha1.Budget) bool {
			return other.Name == object.Name
		}); i >= 0 {
			object.Status = all.Items[i].Status
		}
		return err
	}
	return nil
}

// List implements change.Lister with the objects in use, including those of files. Its only option
// is the namespace. A Proxy has only its attributes and prices.
func (s *Store) List(ctx context.Context, into kube.ObjectList, options ...kube.ListOption) error {
	api, err := s.own.API(ctx)
	if err != nil {
		return err
	}

	namespace := new(kube.ListOptions).ApplyOptions(options).Namespace
	switch list := into.(type) {
	case *v1alpha1.SiteList:
		list.Items, err = apiobjects.Sites(ctx, api.Client, namespace)
	case *v1alpha1.BudgetList:
		list.Items, err = apiobjects.Budgets(ctx, api.Client, namespace)
	case *v1alpha1.ProxyList:
		list.Items, err = ListProxies(ctx, api.Client, namespace)
	case *v1alpha1.ProxyPoolList: // There are none.
	default:
		err = fmt.Errorf("epx serve has no %T", into)
	}
	return err
}

// ListProxies returns the proxies of the HTTP API with only their attributes and prices.
func ListProxies(ctx context.Context, c *client.Client, namespace string) (all []v1alpha1.Proxy, _ error) {
	for p, err := range c.Proxies(ctx, client.ListOptions{Namespace: namespace, PageSize: 1000}) {
		if err != nil {
			return nil, err
		}

		spec := v1alpha1.ProxySpec{
			Attributes: map[string]v1alpha1.AttributeValue{},
			Price: &v1alpha1.Price{
				PerGB:      v1alpha1.Amount(p.Price.PerGB),
				PerHour:    v1alpha1.Amount(p.Price.PerHour),
				PerRequest: v1alpha1.Amount(p.Price.PerRequest),
			},
		}
		for key, value := range p.Attributes {
			spec.Attributes[key] = v1alpha1.AttributeValue(value)
		}

		all = append(all, v1alpha1.Proxy{
			Namespace: p.Namespace, Name: p.Name,
			Spec: spec,
		})
	}
	return all, nil
}
