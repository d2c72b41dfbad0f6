package operator

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	registrationv1 "k8s.io/api/admissionregistration/v1"
	eventsv1 "k8s.io/api/events/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/admissionpolicy"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

// afterRetries is long enough for a controller to retry a rejected write twice.
const afterRetries = eventually.Within(2 * time.Minute)

func (w *world) deny(operation registrationv1.OperationType, resources ...string) (allow func()) {
	w.Helper()
	return admissionpolicy.Deny(w.T, w.c, w.ns, operation, resources...)
}

// awaitRejection waits until a condition, as conditionText formats it, begins with prefix and
// contains the policy's message.
func (w *world) awaitRejection(prefix string, condition func() string) {
	w.Helper()
	afterRetries.Succeeds(w.T, "the condition "+prefix, func() error {
		if got := condition(); !strings.HasPrefix(got, prefix) || !strings.Contains(got, admissionpolicy.Message) {
			return fmt.Errorf("got %q", got)
		}
		return nil
	})
}

// rejectionEvents returns the Events about o that contain the policy's message.
func (w *world) rejectionEvents(o client.Object) []eventsv1.Event {
	var events eventsv1.EventList
	fatal(w.T, w.c.List(w.Context(), &events, client.InNamespace(w.ns)))
	return slices.DeleteFunc(events.Items, func(e eventsv1.Event) bool {
		return e.Regarding.UID != o.GetUID() || e.Reason != v1alpha1.ReasonWriteRejected ||
			!strings.Contains(e.Note, admissionpolicy.Message)
	})
}

func (w *world) poolCondition(pool *v1alpha1.ProxyPool, kind string) func() string {
	return func() string {
		var now v1alpha1.ProxyPool
		fatal(w.T, w.c.Get(w.Context(), client.ObjectKeyFromObject(pool), &now))
		return conditionText(now.Status.Conditions, kind)
	}
}

// addPool creates a pool of one member, and does not wait for it.
func (w *world) addPool() *v1alpha1.ProxyPool {
	pool := &v1alpha1.ProxyPool{Namespace: w.ns, Name: "de"}
	pool.Spec.Replicas = new(int32(1))
	pool.Spec.Template.Spec = v1alpha1.ProxyTemplateSpec{
		Provider: w.ns, Port: new(int32(w.port)), HealthCheck: &v1alpha1.HealthCheck{URL: w.origin},
	}
	fatal(w.T, w.c.Create(w.Context(), pool))
	return pool
}

func TestRejection_AProxySaysWhyItsFinalizerCannotBeWritten(t *testing.T) {
	x := newCrawl(t, 51, 1, nil)
	allow := x.deny(registrationv1.Update, "proxies")

	x.add("new", x.localProxy())
	x.remove("p0")
	for _, name := range []string{"new", "p0"} {
		x.awaitRejection("False WriteRejected", func() string { return x.provisioned(name) })
	}
	if running := x.processes(); len(running) > 0 {
		t.Errorf("the instances %v run", running)
	}

	allow()
	afterRetries.True(t, "both Proxies recover", func() bool { return x.ready("new") && x.gone("p0") })
}

func TestRejection_AStatusThatCannotBeWrittenCausesOneEvent(t *testing.T) {
	tier.Full(t, "it waits for retries")
	t.Parallel()
	x := &crawl{world: newWorld(t)}
	x.providers = providersOf(x.local(52, 1))
	x.startOperatorAndWait(loopbackAllowed)
	allow := x.deny(registrationv1.Update, "proxies/status", "proxypools/status", "sites/status", "budgets/status")

	proxy := x.add("external", x.external(noContent))
	pool := x.addPool()
	site := x.addSite("shop", `{hosts: [shop.example]}`)
	budget := x.createBudget("all", `{period: Month, maxBytes: 1G}`)
	t.Cleanup(x.removeSitesAndBudgets)
	for _, o := range []client.Object{proxy, pool, site, budget} {
		afterRetries.Succeeds(t, fmt.Sprintf("one Event that counts the retries for the %T", o), func() error {
			if events := x.rejectionEvents(o); len(events) != 1 || events[0].Series == nil {
				return fmt.Errorf("got %+v", events)
			}
			return nil
		})
	}

	allow()
	x.awaitSite(site, "True InUse []")
	x.awaitBudgetReasons(budget, "Available", "InUse", "NoLeaseStore")
	x.awaitPool(pool, "is Ready", func([]v1alpha1.Proxy) bool { return true })
	x.allReady()
}

func TestRejection_APoolSaysWhyItsFinalizerCannotBeWritten(t *testing.T) {
	tier.Full(t, "it waits for retries")
	x := newCrawl(t, 53, 0, nil)
	allow := x.deny(registrationv1.Update, "proxypools")

	pool := x.addPool()
	x.awaitRejection("True WriteRejected", x.poolCondition(pool, v1alpha1.ConditionStalled))
	if members := x.members(); len(members) > 0 {
		t.Errorf("a pool without a finalizer has %d members", len(members))
	}

	allow()
	x.awaitPool(pool, "is Ready", func([]v1alpha1.Proxy) bool { return true })

	allow = x.deny(registrationv1.Update, "proxypools")
	fatal(t, x.c.Delete(t.Context(), pool))
	x.awaitRejection("False WriteRejected", x.poolCondition(pool, v1alpha1.ConditionReady))

	allow()
	eventually.True(t, "the pool is gone", func() bool {
		return apierrors.IsNotFound(x.c.Get(t.Context(), client.ObjectKeyFromObject(pool), pool))
	})
}

func TestRejection_APoolSaysWhyAMemberCannotBeWritten(t *testing.T) {
	tier.Full(t, "it waits for retries")
	t.Parallel()
	for name, c := range map[string]struct {
		subnet    int
		operation registrationv1.OperationType
		spec      string
		// condition is the type of the condition whose text must begin with want.
		condition, want string
	}{
		"creation": {54, registrationv1.Create, `{"replicas":3}`, v1alpha1.ConditionReady, "False MemberRejected"},
		"deletion": {55, registrationv1.Delete, `{"replicas":1}`, v1alpha1.ConditionUpToDate, "False MemberRejected"},
		"update": {
			56, registrationv1.Update, `{"template":{"spec":{"tier":2}}}`,
			v1alpha1.ConditionUpToDate, "False MemberRejected",
		},
		"finalizer": {57, registrationv1.Update, `{"replicas":3}`, v1alpha1.ConditionReady, "False MembersFailing"},
	} {
		t.Run(name, func(t *testing.T) {
			x := newCrawl(t, c.subnet, 0, nil)
			pool := x.createPool(`replicas: 2`)
			allow := x.deny(c.operation, "proxies")

			fatal(t, x.c.Patch(t.Context(), pool, mergePatch(`{"spec":`+c.spec+`}`)))
			x.awaitRejection(c.want, x.poolCondition(pool, c.condition))

			allow()
			x.awaitPool(pool, "has recovered", func([]v1alpha1.Proxy) bool { return true })
		})
	}
}

func TestRejection_AnExpiredProxySaysWhyItIsNotDeleted(t *testing.T) {
	tier.Full(t, "it waits for a sweep")
	t.Parallel()
	w := newWorld(t)
	w.start()
	w.deny(registrationv1.Delete, "proxies")

	p := w.add("expired", w.external(noContent))
	fatal(t, w.c.Patch(t.Context(), p, mergePatch(`{"metadata":{"labels":{"`+v1alpha1.LabelLifetime+`":"1s"}}}`)))
	afterRetries.True(t, "an Event", func() bool { return len(w.rejectionEvents(p)) > 0 })
}
