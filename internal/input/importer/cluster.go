package importer

import (
	"context"
	"fmt"
	"io"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

const (
	// concurrency is the number of writes in flight.
	concurrency  = 16
	listPageSize = 500
	fieldOwner   = "epx-import"
)

// cluster reads and writes one namespace.
type cluster struct {
	client    client.Client
	namespace string
	stderr    io.Writer
}

func (c *cluster) load(ctx context.Context, source string) (state, error) {
	s := state{proxyNames: sets.New[string](), secretNames: sets.New[string](), usedByOthers: sets.New[string]()}
	err := eachPage(ctx, c, v1alpha1.ProxyList{}, func(page *v1alpha1.ProxyList) {
		for _, p := range page.Items {
			s.proxyNames.Insert(p.Name)
			if belongsTo(&p, source) && !p.Managed() {
				p.ManagedFields, p.Status = nil, v1alpha1.ProxyStatus{} // most of the memory of a large source
				s.proxies = append(s.proxies, &p)
			} else {
				s.usedByOthers.Insert(targetOf(&p).secret)
			}
		}
	})
	if meta.IsNoMatchError(err) {
		return s, fmt.Errorf("this cluster has no Proxy resource; install the operator or run epx up: %w", err)
	}
	if err != nil {
		return s, fmt.Errorf("listing Proxies: %w", err)
	}

	// Of other Secrets, only the names are read.
	metadata := metav1.PartialObjectMetadataList{APIVersion: "v1", Kind: "SecretList"}
	err = eachPage(ctx, c, metadata, func(page *metav1.PartialObjectMetadataList) {
		for _, secret := range page.Items {
			s.secretNames.Insert(secret.Name)
		}
	})
	if err == nil {
		err = eachPage(ctx, c, corev1.SecretList{}, func(page *corev1.SecretList) {
			for _, secret := range page.Items {
				if belongsTo(&secret, source) && secret.Type == corev1.SecretTypeBasicAuth {
					secret.ManagedFields = nil
					s.secrets = append(s.secrets, &secret)
				}
			}
		}, client.MatchingLabels{labelSource: source, v1alpha1.LabelProxyAuth: v1alpha1.LabelValueTrue})
	}

	if err != nil {
		return s, fmt.Errorf("listing Secrets: %w", err)
	}
	return s, nil
}

// eachPage lists into a new copy of empty for every page.
func eachPage[T any, L interface {
	*T
	client.ObjectList
}](ctx context.Context, c *cluster, empty T, visit func(L), options ...client.ListOption) error {
	for token := ""; ; {
		page := L(new(empty))
		if err := c.client.List(ctx, page, append(options, client.InNamespace(c.namespace),
			client.Limit(listPageSize), client.Continue(token))...); err != nil {
			return err
		}

		visit(page)
		if token = page.GetContinue(); token == "" {
			return nil
		}
	}
}

// step is one kind of write, to be made count times in any order.
type step struct {
	title string
	count int
	// alike says that the API server accepts all of the writes if it accepts one.
	alike bool
	write func(ctx context.Context, kube client.Client, i int) error
}

// steps orders the writes so that no Proxy lacks its Secret, and nothing is deleted before
// everything else has succeeded.
func (p *plan) steps() []step {
	return []step{
		{"Creating Secrets", len(p.createSecrets), true, func(ctx context.Context, kube client.Client, i int) error {
			return create(ctx, kube, "Secret", p.createSecrets[i], credentialOf)
		}},
		{"Creating Proxies", len(p.createProxies), true, func(ctx context.Context, kube client.Client, i int) error {
			return create(ctx, kube, "Proxy", p.createProxies[i], targetOf)
		}},
		// A new setting can conflict with a user's edit of any one Proxy.
		{"Updating Proxies", len(p.updateProxies), false, func(ctx context.Context, kube client.Client, i int) error {
			return patch(ctx, kube, p.updateProxies[i])
		}},
		{"Deleting Proxies", len(p.deleteProxies), true, func(ctx context.Context, kube client.Client, i int) error {
			return remove(ctx, kube, "Proxy", p.deleteProxies[i])
		}},
		{"Deleting Secrets", len(p.deleteSecrets), true, func(ctx context.Context, kube client.Client, i int) error {
			return remove(ctx, kube, "Secret", p.deleteSecrets[i])
		}},
	}
}

// check sends the writes as dry runs, which finds missing permissions, a missing namespace and
// rejected values.
func (c *cluster) check(ctx context.Context, p *plan) error {
	for _, s := range p.steps() {
		if s.title = "Checking changes"; s.alike {
			s.count = min(s.count, 1)
		}
		if err := c.run(ctx, client.NewDryRunClient(c.client), s); apierrors.IsInvalid(err) {
			return invalidf("nothing was changed: %w", err)
		} else if err != nil {
			return fmt.Errorf("nothing was changed: %w", err)
		}
	}
	return nil
}

func (c *cluster) apply(ctx context.Context, p *plan) error {
	for _, s := range p.steps() {
		if err := c.run(ctx, c.client, s); err != nil {
			return err
		}
	}
	return nil
}

// run starts no write after the first error, and lets those in flight finish so that none lands
// after the command has ended.
func (c *cluster) run(ctx context.Context, kube client.Client, s step) error {
	kube = client.WithFieldOwner(kube, fieldOwner)
	// An older CustomResourceDefinition would drop a tier or a price silently.
	kube = client.WithFieldValidation(kube, metav1.FieldValidationStrict)
	progress := newProgress(c.stderr, s.title, s.count)
	group, running := errgroup.WithContext(ctx)
	group.SetLimit(concurrency)

	for i := 0; i < s.count && running.Err() == nil; i++ {
		group.Go(func() error {
			if err := s.write(ctx, kube, i); err != nil {
				return err
			}
			progress.step()
			return nil
		})
	}

	if err := group.Wait(); err != nil {
		return err
	}
	return ctx.Err()
}

// create accepts an existing object if a concurrent import of the same source has created it with
// the same content.
func create[T any, O interface {
	*T
	client.Object
}, C comparable](ctx context.Context, kube client.Client, kind string, object O, content func(O) C) error {
	// The client overwrites its argument with the response, and the plan is used twice.
	fresh, _ := object.DeepCopyObject().(O)
	err := kube.Create(ctx, fresh)
	if apierrors.IsAlreadyExists(err) {
		existing := O(new(T))
		if kube.Get(ctx, client.ObjectKeyFromObject(object), existing) == nil &&
			belongsTo(existing, object.GetLabels()[labelSource]) && content(existing) == content(object) {
			return nil
		}
	}

	if err != nil {
		return fmt.Errorf("creating %s %s: %w", kind, object.GetName(), err)
	}
	return nil
}

// patch sends only the changed fields, so it neither conflicts with status updates nor undoes a
// concurrent edit.
func patch(ctx context.Context, kube client.Client, u update) error {
	before := u.before.DeepCopy()
	before.UID = "" // puts the UID into the patch, which then fails on another object of that name
	if err := kube.Patch(ctx, u.after.DeepCopy(), client.MergeFrom(before)); err != nil {
		return fmt.Errorf("updating Proxy %s: %w", before.Name, err)
	}
	return nil
}

func remove(ctx context.Context, kube client.Client, kind string, object client.Object) error {
	if err := kube.Delete(ctx, object,
		client.Preconditions{UID: new(object.GetUID())}); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("deleting %s %s: %w", kind, object.GetName(), err)
	}
	return nil
}
