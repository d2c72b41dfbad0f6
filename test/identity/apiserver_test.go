package identity

import (
	"context"
	"errors"
	"fmt"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

var resource = schema.GroupResource{Group: v1alpha1.Group, Resource: "proxies"}

// proxyCache holds copies of the stored Proxies. The in-memory client converts to and from JSON on
// every read, which would be most of the cost of a round, so reads are served from these copies.
// Every write invalidates the copy.
type proxyCache struct {
	byKey map[client.ObjectKey]*v1alpha1.Proxy
	// stale has the keys whose copies are out of date.
	stale map[client.ObjectKey]struct{}
}

// invalidate marks the copy of obj as stale, whether or not the write succeeded, and returns err.
func (s *proxyCache) invalidate(obj client.Object, err error) error {
	s.stale[client.ObjectKeyFromObject(obj)] = struct{}{}
	return err
}

// refresh reads the stale copies again from the underlying client c, and returns all copies.
func (s *proxyCache) refresh(ctx context.Context, c client.Client) (map[client.ObjectKey]*v1alpha1.Proxy, error) {
	for key := range s.stale {
		p := &v1alpha1.Proxy{}
		switch err := c.Get(ctx, key, p); {
		case err == nil:
			s.byKey[key] = p
		case apierrors.IsNotFound(err):
			delete(s.byKey, key)
		default:
			return nil, err
		}
		delete(s.stale, key)
	}
	return s.byKey, nil
}

func (s *proxyCache) get(ctx context.Context, c client.WithWatch, key client.ObjectKey, obj client.Object, opts ...client.GetOption) error {
	into, ok := obj.(*v1alpha1.Proxy)
	if !ok {
		return c.Get(ctx, key, obj, opts...)
	}

	all, err := s.refresh(ctx, c)
	if err != nil {
		return err
	}

	p := all[key]
	if p == nil {
		return apierrors.NewNotFound(resource, key.Name)
	}
	p.DeepCopyInto(into)
	return nil
}

func (s *proxyCache) list(ctx context.Context, c client.WithWatch, list client.ObjectList, opts ...client.ListOption) error {
	all, err := s.refresh(ctx, c)
	if err != nil {
		return err
	}

	asked := (&client.ListOptions{}).ApplyOptions(opts).Namespace
	for key, p := range all {
		if asked != "" && asked != key.Namespace {
			continue
		}
		switch into := list.(type) {
		case *v1alpha1.ProxyList:
			into.Items = append(into.Items, *p.DeepCopy())
		case *metav1.PartialObjectMetadataList:
			into.Items = append(into.Items, metav1.PartialObjectMetadata{ObjectMeta: *p.ObjectMeta.DeepCopy()})
		default:
			return fmt.Errorf("nobody lists %T", list)
		}
	}
	return nil
}

// newAPI returns an in-memory API server.
func newAPI(t *testing.T) client.WithWatch {
	t.Helper()
	scheme := runtime.NewScheme()
	// Register only the types that are needed, because the in-memory client iterates over the whole
	// scheme on every write.
	must(t, v1alpha1.AddToScheme(scheme))

	s := &proxyCache{byKey: map[client.ObjectKey]*v1alpha1.Proxy{}, stale: map[client.ObjectKey]struct{}{}}
	return fake.NewClientBuilder().WithScheme(scheme).WithStatusSubresource(&v1alpha1.Proxy{}).WithInterceptorFuncs(interceptor.Funcs{
		Get: s.get, List: s.list,
		Create: func(ctx context.Context, c client.WithWatch, obj client.Object, opts ...client.CreateOption) error {
			return s.invalidate(obj, c.Create(ctx, obj, opts...))
		},
		Update: func(ctx context.Context, c client.WithWatch, obj client.Object, opts ...client.UpdateOption) error {
			return s.invalidate(obj, c.Update(ctx, obj, opts...))
		},
		Delete: func(ctx context.Context, c client.WithWatch, obj client.Object, opts ...client.DeleteOption) error {
			return s.invalidate(obj, c.Delete(ctx, obj, opts...))
		},
		Patch: func(ctx context.Context, c client.WithWatch, obj client.Object, patch client.Patch, opts ...client.PatchOption) error {
			return s.invalidate(obj, c.Patch(ctx, obj, patch, opts...))
		},
		SubResourceUpdate: func(ctx context.Context, c client.Client, sub string, obj client.Object, opts ...client.SubResourceUpdateOption) error {
			return s.invalidate(obj, c.SubResource(sub).Update(ctx, obj, opts...))
		},
		SubResourcePatch: func(ctx context.Context, c client.Client, sub string, obj client.Object, patch client.Patch, opts ...client.SubResourcePatchOption) error {
			return s.invalidate(obj, c.SubResource(sub).Patch(ctx, obj, patch, opts...))
		},
	}).Build()
}

var errOutside = errors.New("outside of the operator's namespace")

// confined returns a client with the permissions of a namespaced operator. Any request outside the
// namespace fails, and also fails the test.
func confined(t *testing.T, c client.WithWatch, namespace string) client.Client {
	check := func(asked string) error {
		if asked == namespace {
			return nil
		}
		t.Errorf("an operator of namespace %q reaches for %q", namespace, asked)
		return apierrors.NewForbidden(resource, asked, errOutside)
	}

	return interceptor.NewClient(c, interceptor.Funcs{
		Get: func(ctx context.Context, c client.WithWatch, key client.ObjectKey, obj client.Object, opts ...client.GetOption) error {
			if err := check(key.Namespace); err != nil {
				return err
			}
			return c.Get(ctx, key, obj, opts...)
		},
		List: func(ctx context.Context, c client.WithWatch, list client.ObjectList, opts ...client.ListOption) error {
			if err := check((&client.ListOptions{}).ApplyOptions(opts).Namespace); err != nil {
				return err
			}
			return c.List(ctx, list, opts...)
		},
		Patch: func(ctx context.Context, c client.WithWatch, obj client.Object, patch client.Patch, opts ...client.PatchOption) error {
			if err := check(obj.GetNamespace()); err != nil {
				return err
			}
			return c.Patch(ctx, obj, patch, opts...)
		},
		SubResourcePatch: func(ctx context.Context, c client.Client, sub string, obj client.Object, patch client.Patch, opts ...client.SubResourcePatchOption) error {
			if err := check(obj.GetNamespace()); err != nil {
				return err
			}
			return c.SubResource(sub).Patch(ctx, obj, patch, opts...)
		},
	})
}
