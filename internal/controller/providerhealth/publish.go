package providerhealth

import (
	"context"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	ctrl "sigs.k8s.io/controller-runtime"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/controller/rejection"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/message"
)

// maxTries is how often a write is tried when it conflicts with other writers of the same object.
const maxTries = 5

// problem returns why the configuration file is not active for the named provider, with secrets
// redacted, or "" if it is active.
func (m *Monitor) problem(name string) string {
	return message.Clean(m.o.Secrets.Hide(m.o.ConfigProblem(name)))
}

// outdated reports whether a provider's ProviderHealth must be written even without a new check
// result. That is the case if the object is missing or was replaced, or if its
// ConfigurationAccepted condition is out of date.
func (m *Monitor) outdated(e *entry) bool {
	if e.checked.IsZero() || m.objects.failure != nil || e.foreign != "" {
		return false
	}

	known, there := m.objects.known[e.handle.Name]
	if !there || e.stored == nil || known.UID != e.stored.UID {
		return true
	}

	want := accepted(m.problem(e.handle.Name))
	shown := meta.FindStatusCondition(e.stored.Status.Conditions, want.Type)
	return shown == nil || shown.Status != want.Status || shown.Reason != want.Reason || shown.Message != want.Message
}

// publish writes the provider's status to its ProviderHealth if necessary, and then reports the
// changes in Events and the log.
func (m *Monitor) publish(ctx context.Context, e *entry) {
	m.recall(ctx, e, e.handle.Name)
	problem := m.problem(e.handle.Name)
	switch {
	case e.foreign != "", hopeless(m.objects.failure):
		m.announce(ctx, e, e.status(problem, m.tooLate(), m.now()), nil)
		return
	case m.objects.failure != nil:
		return // the changes are written and reported once the API server is reachable again
	}

	for range maxTries {
		done, err := m.write(ctx, e, problem)
		switch {
		case done:
			return
		case apierrors.IsConflict(err), apierrors.IsAlreadyExists(err), apierrors.IsNotFound(err):
			if !m.reread(ctx, e, e.handle.Name) {
				return
			}
		default:
			m.complain(ctx, "write", err)
			if hopeless(err) {
				m.announce(ctx, e, e.status(problem, m.tooLate(), m.now()), nil)
			}
			return
		}
	}

	ctrl.LoggerFrom(ctx).Info("updating a ProviderHealth failed after repeated conflicts; retrying after the next check",
		"provider", e.handle.Name)
}

// write makes one attempt to create or update the ProviderHealth. done is true if the object is now
// up to date.
func (m *Monitor) write(ctx context.Context, e *entry, problem string) (done bool, err error) {
	calls, cancel := context.WithTimeout(ctx, apiTimeout)
	defer cancel()

	if e.stored == nil {
		obj := &v1alpha1.ProviderHealth{
			Name: e.handle.Name, Labels: map[string]string{v1alpha1.LabelInstallation: m.o.Owner.Installation}}
		if err := m.o.Client.Create(calls, obj); err != nil {
			return false, err
		}
		e.stored = obj
		m.objects.known[obj.Name] = obj.ObjectMeta
	}

	status := e.status(problem, m.tooLate(), m.now())
	if due(e.stored.Status, status, m.o.ReportInterval) {
		obj := e.stored.DeepCopy() // keeps the resourceVersion, so that a concurrent change causes a conflict
		obj.Status = status
		err := m.o.Client.Status().Update(calls, obj)
		rejection.Report(m.o.Events, "ProviderHealth", obj, "writing the status", err)
		if err != nil {
			return false, err
		}
		e.stored = obj
		m.objects.known[obj.Name] = obj.ObjectMeta
		m.written(ctx)
	}

	m.announce(ctx, e, status, e.stored)
	return true, nil
}

// written is called after a successful write. It logs the recovery if a failure was logged before.
func (m *Monitor) written(ctx context.Context) {
	if m.objects.said != "" {
		m.objects.said = ""
		ctrl.LoggerFrom(ctx).Info("ProviderHealth objects can be written again")
	}
}
