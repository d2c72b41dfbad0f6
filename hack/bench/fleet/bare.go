package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	eventsv1 "k8s.io/api/events/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
)

// bareWorkers is enough to keep the API server busy.
const bareWorkers = 32

// bare returns how many writes to Proxies a second a client achieves that does nothing else. For a
// whole fleet, it makes the writes that the operator makes until a Proxy is Ready, and also writes
// the given number of Events for each Proxy.
func (w *world) bare(ctx context.Context, events float64) (float64, error) {
	var samples [2]*v1alpha1.Proxy // a pool's member and an imported Proxy
	_, err := w.list(ctx, func(p *v1alpha1.Proxy) {
		if p.Status.Phase == v1alpha1.PhaseReady && p.Managed() {
			samples[0] = p
		} else if p.Status.Phase == v1alpha1.PhaseReady {
			samples[1] = p
		}
	})
	if err != nil || samples[0] == nil || samples[1] == nil {
		return 0, errors.Join(errors.New("the bare client has no Ready Proxies to copy"), err)
	}

	sequences := [2][]write{writesOf(samples[0]), writesOf(samples[1])}
	objects := make([]*v1alpha1.Proxy, w.n)
	err = harness.Each(ctx, w.n, bareWorkers, func(i int) error {
		like := samples[i%2].DeepCopy()
		objects[i] = &v1alpha1.Proxy{Spec: like.Spec,
			Namespace: bareNamespace, Name: fmt.Sprint("proxy-", i), Labels: like.Labels, Annotations: like.Annotations, OwnerReferences: like.OwnerReferences}
		if like.Managed() {
			return nil // A managed Proxy is created by the first write of its sequence.
		}
		// The import is a different field manager from the operator, and each manager makes a write
		// more expensive.
		return w.client.Create(ctx, objects[i], client.FieldOwner("import"))
	})
	if err != nil {
		return 0, err
	}

	began := time.Now()
	err = harness.Each(ctx, w.n, bareWorkers, func(i int) error {
		due := int(float64(i+1)*events) - int(float64(i)*events)
		return errors.Join(w.replay(ctx, objects[i], sequences[i%2]), w.writeEvents(ctx, objects[i], due))
	})
	return float64(w.n/2*(len(sequences[0])+len(sequences[1]))) / time.Since(began).Seconds(), err
}

// write sets finalizers or a status. With neither, it creates the Proxy.
type write struct {
	finalizers []string
	status     *v1alpha1.ProxyStatus
}

// writesOf returns the writes that have led to the Proxy ready: creation, finalizer, intent,
// address and health. An External Proxy has only the last of them. The API server's cost for a
// write depends on the fields in it.
func writesOf(ready *v1alpha1.Proxy) []write {
	if !ready.Managed() {
		return []write{{status: &ready.Status}}
	}

	running := ready.Status.DeepCopy()
	running.Phase, running.LatencyMillis, running.LastHealthCheckTime = v1alpha1.PhaseProvisioning, nil, nil
	intent := running.DeepCopy()
	intent.IP, intent.Port, intent.ExitAddress, intent.Instance.Ran = "", 0, "", false
	for i := range running.Conditions {
		intent.Conditions[i].Status, intent.Conditions[i].Reason = metav1.ConditionFalse, v1alpha1.ReasonProvisioning
		if c := &running.Conditions[i]; c.Type != v1alpha1.ConditionProvisioned {
			c.Status, c.Reason = metav1.ConditionUnknown, v1alpha1.ReasonNotProbed
		}
	}

	return []write{{}, {finalizers: ready.Finalizers}, {status: intent}, {status: running}, {status: &ready.Status}}
}

// replay makes the writes, each with a check of the resourceVersion.
func (w *world) replay(ctx context.Context, p *v1alpha1.Proxy, sequence []write) (err error) {
	for _, one := range sequence {
		patch := client.MergeFromWithOptions(p.DeepCopy(), client.MergeFromWithOptimisticLock{})
		switch {
		case one.finalizers != nil:
			p.Finalizers = append(p.Finalizers, one.finalizers...)
			err = w.client.Patch(ctx, p, patch)
		case one.status != nil:
			one.status.DeepCopyInto(&p.Status)
			err = w.client.Status().Patch(ctx, p, patch)
		default:
			err = w.client.Create(ctx, p)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// writeEvents writes n Events about p.
func (w *world) writeEvents(ctx context.Context, p *v1alpha1.Proxy, n int) error {
	for range n {
		err := w.client.Create(ctx, &eventsv1.Event{
			Namespace: p.Namespace, GenerateName: p.Name, EventTime: metav1.NowMicro(),
			Regarding: corev1.ObjectReference{Kind: "Proxy", Namespace: p.Namespace, Name: p.Name, UID: p.UID},
			Type:      corev1.EventTypeNormal, Reason: v1alpha1.ReasonReady, Action: "Probe", ReportingController: "bare", ReportingInstance: "bare",
		})
		if err != nil {
			return err
		}
	}
	return nil
}
