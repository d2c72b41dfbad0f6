// Package billing tells a user whose command has failed which instances are left running, and how
// to delete them.
package billing

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/objects"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/catalog"
)

// billingTimeout bounds the count of instances, which delays the exit after an interrupt.
const billingTimeout = 5 * time.Second

// instanceCount counts the instances of a pool or Proxy.
type instanceCount struct {
	// running have been seen at their provider. requested have been asked for, and may still be
	// starting.
	running, requested int
	// free says that every provider involved is known to rent nothing.
	free bool
}

// WithNotice returns err followed by how many instances the ProxyPool or Proxy leaves running, and
// by the command that deletes them. The exit code stays that of err, and nil stays nil. It also
// works after ctx has ended.
func WithNotice(ctx context.Context, in *factory.Installation, c kube.Client, owner kube.Object, err error) error {
	if err == nil {
		return nil
	}

	code, message := exit.Explain(ctx, err)
	if code == exit.NotFound { // Somebody has deleted it.
		return err
	}

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), billingTimeout)
	defer cancel()

	kind := "proxy"
	if _, ok := owner.(*v1alpha1.ProxyPool); ok {
		kind = "pool"
	}

	subject := "the " + kind + " " + owner.GetName()
	notice := "The instances of " + subject + " could not be counted. Cloud VMs are billed until they are deleted."
	if n, err := countInstances(ctx, c, owner); err == nil {
		notice = n.describe(subject)
	}
	return exit.WithCode(code, fmt.Errorf("%s\n%s\nTo delete the %s and its instances, run: %s",
		message, notice, kind, in.DeleteCommandLine(kind, owner)))
}

// WriteFailed returns the error of a request that changes owner. Unless the API server has rejected
// it, the change may have been made.
func WriteFailed(ctx context.Context, in *factory.Installation, c kube.Client, owner kube.Object, err error) error {
	var status apierrors.APIStatus
	if errors.As(err, &status) && status.Status().Code < http.StatusInternalServerError {
		return err
	}
	return WithNotice(ctx, in, c, owner, err)
}

func countInstances(ctx context.Context, c kube.Client, owner kube.Object) (instanceCount, error) {
	var proxies v1alpha1.ProxyList
	var which kube.ListOption = kube.MatchingFields{"metadata.name": owner.GetName()}
	providers := map[string]bool{}
	if pool, ok := owner.(*v1alpha1.ProxyPool); ok {
		which = kube.MatchingLabels{v1alpha1.LabelPool: pool.Name}
		for _, name := range objects.ProvidersOf(pool) {
			providers[name] = true
		}
		delete(providers, "") // The caller may know only the pool's name.
	}

	if err := c.List(ctx, &proxies, kube.InNamespace(owner.GetNamespace()), which); err != nil {
		return instanceCount{}, err
	}

	var n instanceCount
	for i := range proxies.Items {
		p := &proxies.Items[i]
		providers[p.Spec.Provider] = true
		switch {
		case !objects.HasInstance(p):
		case p.Status.Instance.Ran:
			n.running++
		default:
			n.requested++
		}
	}

	n.free = len(providers) > 0
	for name := range providers {
		var health v1alpha1.ProviderHealth
		_ = c.Get(ctx, kube.ObjectKey{Name: name}, &health) // The type then stays unknown.
		n.free = n.free && catalog.Lookup(health.Status.Type).Free
	}
	return n, nil
}

func (n instanceCount) describe(subject string) string {
	subject = strings.ToUpper(subject[:1]) + subject[1:]
	text := subject + " has " + output.Counted(n.running, "running instance", "running instances")
	if n.requested > 0 {
		text += fmt.Sprintf(" and has requested %d more", n.requested)
	}

	switch {
	case n.free:
		return text + "."
	case n.running+n.requested == 0:
		return text + ". Any that the operator still creates will be billed."
	}
	return text + ". Each is billed until it is deleted, even if it is not ready."
}
