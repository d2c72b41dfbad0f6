package kubernetes

import (
	"context"
	"errors"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/calllog"
)

const (
	nothingYet = "the instance is not visible at the backend yet"
	podGone    = "the Pod is gone but its Secret still exists"
)

// Get reads the Pod. If the Pod is missing or belongs to another owner, it also reads the Secret.
func (p *Provider) Get(ctx context.Context, ref provider.Ref) (*provider.Instance, error) {
	ctx = p.calling(ctx, "get", ref.ID)
	inst, err := p.get(ctx, ref)
	return inst, calllog.Got(logger(ctx), inst, err)
}

func (p *Provider) get(ctx context.Context, ref provider.Ref) (*provider.Instance, error) {
	const op = "get"
	at, err := p.placeOf(op, ref.ID)
	if err != nil {
		return nil, err
	}

	ctx, cancel := p.bound(ctx)
	defer cancel()

	// Missing objects confirm absence only once no pending Create can still take effect. Read the
	// clock before the objects, so that a Create that completes between the two reads is not
	// reported as ErrNotFound.
	passed := p.window.Passed(ref)
	pod, err := p.lookPod(ctx, at)
	if err != nil {
		return nil, p.fail(op, ref.ID, err)
	}

	var strange error
	if pod != nil {
		if strange = p.owner.Foreign(marksOf(&pod.ObjectMeta), ref.UID); strange == nil {
			return p.ofPod(pod), nil
		}
	}

	secret, err := p.lookSecret(ctx, at)
	if err != nil {
		return nil, p.fail(op, ref.ID, err)
	}

	if secret != nil {
		m := marksOf(&secret.ObjectMeta)
		notOurs := p.owner.Foreign(m, ref.UID)
		switch {
		case notOurs != nil && strange == nil:
			strange = notOurs
		case notOurs == nil && strange == nil && !passed && m.Attempt == ref.Attempt:
			// Only the Secret exists, so Create was interrupted or is still running. Report the
			// instance as not visible yet, because a repeated Create will add the Pod.
			return &provider.Instance{ID: ref.ID, State: provider.StateProvisioning, Message: nothingYet}, nil
		case notOurs == nil:
			return new(ofRest(&secret.ObjectMeta)), nil
		}
	}

	if strange != nil {
		e := provider.Wrap(provider.ErrConflict, op, p.name, ref.ID, strange)
		if !passed {
			e = e.WithReason(provider.ReasonAbsenceUnproven)
		}
		return nil, e
	}

	if !passed {
		return &provider.Instance{ID: ref.ID, State: provider.StateProvisioning, Message: nothingYet}, nil
	}
	if err := p.api.namespace(ctx, at.namespace); err != nil {
		return nil, p.fail(op, ref.ID, err)
	}
	return nil, provider.Wrap(provider.ErrNotFound, op, p.name, ref.ID, nil)
}

// ofPod converts a Pod to a provider.Instance.
func (p *Provider) ofPod(pod *corev1.Pod) *provider.Instance {
	inst := describe(&pod.ObjectMeta)
	s := stateOf(pod)
	inst.State, inst.Message = s.state, s.message
	switch s.state {
	case provider.StateRunning:
		inst.IP, inst.Port = pod.Status.PodIP, portOf(pod)
	case provider.StateFailed:
		inst.Left = true
		inst.Err = provider.Wrap(s.class, "create", p.name, inst.ID, errors.New(s.message))
	default:
	}
	return &inst
}

// ofRest describes an instance whose Pod is gone but whose Secret, o, still exists.
func ofRest(o *metav1.ObjectMeta) provider.Instance {
	inst := describe(o)
	inst.State, inst.Message = provider.StateDeleting, podGone
	if o.DeletionTimestamp == nil {
		inst.State, inst.OnlyLeftovers = provider.StateTerminated, true
	}
	return inst
}

func describe(o *metav1.ObjectMeta) provider.Instance {
	return provider.Instance{
		ID: o.Namespace + "/" + o.Name, Marks: marksOf(o), Identity: string(o.UID), CreatedAt: o.CreationTimestamp.Time,
	}
}

func portOf(pod *corev1.Pod) int32 {
	for _, c := range pod.Spec.Containers {
		for _, port := range c.Ports {
			if c.Name == container && port.Name == portName {
				return port.ContainerPort
			}
		}
	}
	return 0
}
