package provider

import (
	"context"
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

// reloadTime is how long a rejection from before the change may still be shown. The operator
// reloads after one second.
const reloadTime = 10 * time.Second

// watch follows the ProviderHealth objects until the operator has decided on a change.
type watch struct {
	kube    client.Client
	name    string
	changed bool
	before  health
}

// health is what the operator reports about one provider.
type health struct {
	revision string
	// rejection is why the provider in the file is not in use.
	rejection string
	ready     *metav1.Condition
}

func (w watch) read(ctx context.Context) (h health, err error) {
	var list v1alpha1.ProviderHealthList
	if err := w.kube.List(ctx, &list); err != nil {
		return h, err
	}

	for _, p := range list.Items {
		if p.Name == w.name {
			h.revision, h.ready = p.Status.Revision, meta.FindStatusCondition(p.Status.Conditions,
				v1alpha1.ConditionReady)
		}

		// A new provider has no object yet, but the rejection of the whole file is shown on all others.
		c := meta.FindStatusCondition(p.Status.Conditions, v1alpha1.ConditionConfigurationAccepted)
		if c != nil && c.Status == metav1.ConditionFalse &&
			(p.Name == w.name || c.Reason == v1alpha1.ReasonInvalidConfiguration) {
			h.rejection = c.Message
		}
	}
	return h, nil
}

// accepted blocks until the operator uses the provider of the file, and returns the result of its check.
func (w watch) accepted(ctx context.Context, timeout time.Duration) (*metav1.Condition, error) {
	var now health
	began := time.Now()
	err := wait.PollUntilContextTimeout(ctx, 100*time.Millisecond, timeout, true, func(ctx context.Context) (bool, error) {
		h, err := w.read(ctx)
		if err != nil {
			return false, nil //nolint:nilerr // epx up restarts its API server
		}

		now = h
		settled := time.Since(began) > reloadTime
		if now.rejection != "" {
			return now.rejection != w.before.rejection || settled, nil
		}

		// The revision stays if the change withdraws one that the operator had rejected.
		return now.ready != nil &&
			(!w.changed || now.revision != w.before.revision || w.before.rejection != "" && settled), nil
	})

	switch {
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case now.rejection != "":
		return nil, fmt.Errorf("the operator rejected the change: %s", now.rejection)
	case err != nil:
		return nil, fmt.Errorf("the operator did not load the provider within %s; epx logs operator may say why",
			timeout)
	}
	return now.ready, nil
}
