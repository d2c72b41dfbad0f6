// Package leaderlabel labels the leader's Pod, so that a Service can select only that Pod. Only the
// leader grants leases, but the standbys must be ready too, because a rollout would otherwise never
// end.
package leaderlabel

import (
	"context"
	"errors"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/clock"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// Label is the key of the label on the leader's Pod. Its value is the leader-election ID, which
// distinguishes two installations in one namespace.
const Label = "crawl.example.com/leader"

const (
	// interval is how often the leader checks that only its own Pod has the leader label. A user may
	// have changed the labels, or the Pod of a paused former leader may have come back with its label.
	interval = 5 * time.Second
	// retry is the wait after a failure to update the leader label on the Pods.
	retry = 2 * time.Second
	// callTimeout bounds one round of correcting the leader label on the Pods, and each patch.
	callTimeout = 10 * time.Second
	// soon is the wait between checks while this process is not certain to be the leader. It is
	// short, so that the leader label is set promptly once Labeler.Leading returns true. The
	// Service has no endpoint until the label is set.
	soon = 100 * time.Millisecond
)

// The Labeler needs these RBAC permissions in the operator's own namespace.
//
// +kubebuilder:rbac:groups="",resources=pods,verbs=list;patch,namespace=egress-proxies-system

// Labeler keeps the label on the leader's own Pod and off all others. It needs to list and patch
// Pods in Namespace.
type Labeler struct {
	// Reader reads directly from the API server.
	Reader client.Reader
	// Writer writes to the API server.
	Writer client.Writer
	// Leading reports whether this process is certain to be the leader. A leader that was paused
	// must not take the label from its successor. Leading must not block.
	Leading func() bool
	// Namespace is the namespace of the Pod that this process runs in.
	Namespace string
	// Pod is the name of the Pod that this process runs in.
	Pod string
	// ID is the leader-election ID.
	ID    string
	Clock clock.Clock
}

// NeedLeaderElection is true, so that only the leader sets labels.
func (l *Labeler) NeedLeaderElection() bool { return true }

// Start keeps the leader label on this process's Pod until ctx ends, then removes it and returns
// nil. Failures are logged and retried.
func (l *Labeler) Start(ctx context.Context) error {
	log := ctrl.LoggerFrom(ctx).WithName("leader-label")
	failed := ""
	for {
		next := interval
		if !l.Leading() {
			next = soon
		} else if err := l.settle(ctx); err == nil {
			failed = ""
		} else if ctx.Err() == nil {
			if next = retry; err.Error() != failed {
				log.Error(err,
					"labelling the leader's Pod failed; the Service may reach no leader until it succeeds",
					"pod", l.Pod)
			}
			failed = err.Error()
		}

		timer := l.Clock.NewTimer(next)
		select {
		case <-ctx.Done():
			timer.Stop()
			// The next leader would remove the label too, but removing it now sends clients
			// elsewhere at once.
			if err := l.set(context.WithoutCancel(ctx), l.Pod, false); err != nil {
				log.V(1).Info("taking the label off failed", "pod", l.Pod, "error", err.Error())
			}
			return nil
		case <-timer.C():
		}
	}
}

// settle removes the label from every other Pod and then sets it on this process's Pod, so that the
// Service never keeps selecting two Pods.
func (l *Labeler) settle(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()

	list := &metav1.PartialObjectMetadataList{}
	list.SetGroupVersionKind(corev1.SchemeGroupVersion.WithKind("PodList"))
	if err := l.Reader.List(ctx, list, client.InNamespace(l.Namespace),
		client.MatchingLabels{Label: l.ID}); err != nil {
		return fmt.Errorf("listing the labelled Pods in %s: %w", l.Namespace, err)
	}

	var errs []error
	labelled := false
	for i := range list.Items {
		if name := list.Items[i].Name; name != l.Pod && l.Leading() {
			errs = append(errs, client.IgnoreNotFound(l.set(ctx, name, false)))
		} else if name == l.Pod {
			labelled = true
		}
	}

	if !labelled && l.Leading() {
		errs = append(errs, l.set(ctx, l.Pod, true))
	}
	return errors.Join(errs...)
}

// set puts the label on a Pod or takes it off.
func (l *Labeler) set(ctx context.Context, pod string, on bool) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()

	value := "null"
	if on {
		value = fmt.Sprintf("%q", l.ID)
	}

	target := &metav1.PartialObjectMetadata{Namespace: l.Namespace, Name: pod}
	target.SetGroupVersionKind(corev1.SchemeGroupVersion.WithKind("Pod"))
	patch := client.RawPatch(types.MergePatchType, fmt.Appendf(nil, `{"metadata":{"labels":{%q:%s}}}`, Label, value))
	err := l.Writer.Patch(ctx, target, patch)
	if apierrors.IsNotFound(err) && !on {
		return nil
	}
	if err != nil {
		return fmt.Errorf("patching Pod %s/%s: %w", l.Namespace, pod, err)
	}
	return nil
}
