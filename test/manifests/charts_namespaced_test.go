package manifests

import (
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	eventsv1 "k8s.io/api/events/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

// forOneNamespace returns Helm's arguments for the values in the installation guide, with the given
// namespace to watch.
func forOneNamespace(t *testing.T, watched string) []string {
	t.Helper()
	values := regexp.MustCompile("(?s)\n### For one namespace\n.*?```yaml\n(.*?)```").FindStringSubmatch(page(t))
	if values == nil {
		t.Fatal("the installation guide has no values for one namespace")
	}
	return []string{"--values", valuesFile(t, values[1]), "--set", "flags.namespace=" + watched}
}

// withPods creates the namespace podsOnly, and returns Helm's arguments that let the operator
// create Pods there.
func withPods(t *testing.T, c client.Client) []string {
	t.Helper()
	must(t, client.IgnoreAlreadyExists(c.Create(t.Context(), &corev1.Namespace{Name: podsOnly})))
	return []string{"--set", "providers.kubernetes.enabled=true,providers.kubernetes.namespaces={" + podsOnly + "}"}
}

// upgrade replaces the release's values and returns its objects.
func upgrade(t *testing.T, args ...string) objects {
	t.Helper()
	mustHelm(t, append([]string{"upgrade", name, operatorChart, "--reset-values"}, args...)...)
	return decode(t, mustHelm(t, "get", "manifest", name))
}

func wantNothingForbidden(t *testing.T, log string) {
	t.Helper()
	for line := range strings.Lines(log) {
		if strings.Contains(strings.ToLower(line), "forbidden") {
			t.Errorf("the operator logged %s", line)
		}
	}
}

// wantNoRequestRefused checks that the audit log has requests after the given offset, and that none
// of them was forbidden.
func wantNoRequestRefused(t *testing.T, offset int64) {
	t.Helper()
	asked, _ := requestsFrom(t, offset)
	if len(asked) == 0 {
		t.Error("the audit log has no request of the operator")
	}
	for _, q := range asked {
		if q.ResponseStatus.Code == http.StatusForbidden {
			t.Errorf("the API server refused %s %s", q.Verb, q.RequestURI)
		}
	}
}

// wantSecretsOnlyIn lists Secrets as the operator's account. It waits, because the API server
// learns of roles by watching them.
func wantSecretsOnlyIn(t *testing.T, watched string, elsewhere ...string) {
	t.Helper()
	cfg := rest.CopyConfig(config)
	cfg.Impersonate.UserName = account
	c := newClient(t, cfg)

	list := func(namespace string) error {
		return c.List(t.Context(), &corev1.SecretList{}, client.InNamespace(namespace))
	}
	eventually.True(t, "access to the Secrets of the watched namespace", func() bool { return list(watched) == nil })
	for _, namespace := range append(elsewhere, metav1.NamespaceAll, metav1.NamespaceDefault, metav1.NamespaceSystem, system) {
		eventually.True(t, fmt.Sprintf("no access to the Secrets of the namespace %q", namespace), func() bool { return apierrors.IsForbidden(list(namespace)) })
	}
}

// The operator runs with the chart's account and arguments, and takes every kind of object through
// its lifecycle.
func TestNamespaced_TheOperatorWorksAndIsRefusedNothing(t *testing.T) {
	c := newClient(t, config)
	l := &lifecycle{t: t, c: c, ns: newNamespace(t, c)}
	release(t, c, slices.Concat(forOneNamespace(t, l.ns), withPods(t, c))...)
	wantSecretsOnlyIn(t, l.ns, newNamespace(t, c))
	check(t, c, true, forPods(podsOnly))
	check(t, c, false, refused())

	_, before := requestsFrom(t, 0)
	l.exercise(decode(t, mustHelm(t, "get", "manifest", name)))
	wantNoRequestRefused(t, before)

	var events eventsv1.EventList
	must(t, c.List(t.Context(), &events, client.InNamespace(metav1.NamespaceDefault)))
	if !slices.ContainsFunc(events.Items, func(e eventsv1.Event) bool { return e.Regarding.Name == l.ns+"-pods" }) {
		t.Error("there is no Event about the ProviderHealth")
	}
}

func TestNamespaced_SwitchingKeepsTheIdentityAndEveryInstance(t *testing.T) {
	c := newClient(t, config)
	watched := &lifecycle{t: t, c: c, ns: newNamespace(t, c)}
	other := &lifecycle{t: t, c: c, ns: newNamespace(t, c)}
	entry := watched.ns + "-pods"
	providers := strings.Replace(pods, "name: pods", "name: "+entry, 1)
	clusterWide := withPods(t, c)
	namespaced := slices.Concat(clusterWide, forOneNamespace(t, watched.ns), []string{"--set", "flags.metrics-secure=false"})

	release(t, c, clusterWide...)
	check(t, c, true, append(granted(), forPods(podsOnly)...))
	op := start(t, c, decode(t, mustHelm(t, "get", "manifest", name)), providers)
	inside, outside := watched.provision(entry), other.provision(entry)
	id, instances := op.installation(t), podsOf(t, c, inside, outside)
	if len(instances) != 2 {
		t.Fatalf("two Proxies have the Pods %v", instances)
	}

	wantUnchanged := func(when string) {
		t.Helper()
		if now := op.installation(t); now != id {
			t.Errorf("%s, the installation ID is %s, want %s", when, now, id)
		}
		if now := podsOf(t, c, inside, outside); !maps.Equal(now, instances) {
			t.Errorf("%s, the Pods are %v, want %v", when, now, instances)
		}
	}

	// As in a rollout, the old process still runs when the roles change.
	o := upgrade(t, namespaced...)
	wantSecretsOnlyIn(t, watched.ns, other.ns)
	watched.reconcile(inside)
	op.stop(t)

	_, before := requestsFrom(t, 0)
	op = start(t, c, o, providers)
	watched.reconcile(inside)
	if code, _ := get(t, "http://"+op.metrics+"/metrics"); code != http.StatusOK {
		t.Errorf("the metrics over HTTP have the status %d", code)
	}
	wantUnchanged("for one namespace")

	o = upgrade(t, clusterWide...)
	check(t, c, true, granted())
	watched.reconcile(inside)
	op.stop(t)
	wantNothingForbidden(t, op.log.String())
	op = start(t, c, o, providers)
	watched.reconcile(inside)
	other.reconcile(outside)
	wantUnchanged("for all namespaces again")

	for _, p := range []*v1alpha1.Proxy{inside, outside} {
		must(t, c.Delete(t.Context(), p))
	}
	eventually.True(t, "both Proxies gone", func() bool { return gone(t, c, inside)() && gone(t, c, outside)() })
	if left := podsOf(t, c, inside, outside); len(left) > 0 {
		t.Errorf("the Pods %v are left", left)
	}

	op.stop(t)
	wantNoRequestRefused(t, before)
}

func TestNamespaced_AMissingNamespaceFailsBeforeAnyRoleChanges(t *testing.T) {
	c := newClient(t, config)
	release(t, c)
	_, output, err := helm(t, append([]string{"upgrade", name, operatorChart}, forOneNamespace(t, "mistyped")...)...)
	if err == nil || !strings.Contains(output, "flags.namespace: the namespace mistyped does not exist") {
		t.Errorf("the upgrade ended with %v: %s", err, output)
	}
	check(t, c, true, granted())

	const created = "providers.kubernetes.enabled=true,providers.kubernetes.createNamespaces=true,providers.kubernetes.namespaces={by-the-chart}"
	upgrade(t, append(forOneNamespace(t, "by-the-chart"), "--set", created)...)
	wantSecretsOnlyIn(t, "by-the-chart")
}

// provision creates a Proxy of the provider and waits for its instance.
func (l *lifecycle) provision(entry string) *v1alpha1.Proxy {
	l.t.Helper()
	must(l.t, l.c.Create(l.t.Context(), credentials(l.ns)))
	p := proxy(l.ns, entry)
	p.Spec.HealthCheck = &v1alpha1.HealthCheck{URL: "http://127.0.0.1/"}
	must(l.t, l.c.Create(l.t.Context(), p))
	l.until("an instance", l.is(p, v1alpha1.ConditionProvisioned))
	return p
}

// reconcile changes an attribute of the Proxy, and waits until the operator has seen that and still
// reports the first instance.
func (l *lifecycle) reconcile(p *v1alpha1.Proxy) {
	l.t.Helper()
	patch := fmt.Appendf(nil, `{"spec":{"attributes":{"after":"generation-%d"}}}`, p.Generation)
	must(l.t, l.c.Patch(l.t.Context(), p, client.RawPatch(types.MergePatchType, patch)))
	l.until("the status of the changed Proxy", func() bool {
		must(l.t, l.c.Get(l.t.Context(), client.ObjectKeyFromObject(p), p))
		provisioned := meta.FindStatusCondition(p.Status.Conditions, v1alpha1.ConditionProvisioned)
		return provisioned.ObservedGeneration == p.Generation && provisioned.Status == metav1.ConditionTrue
	})
	if attempt := l.attempt(p); attempt != 1 {
		l.t.Errorf("the Proxy in %s is at attempt %d", l.ns, attempt)
	}
}

// podsOf returns the names of the Proxies' Pods by their UIDs.
func podsOf(t *testing.T, c client.Client, proxies ...*v1alpha1.Proxy) map[types.UID]string {
	t.Helper()
	out := map[types.UID]string{}
	for _, p := range proxies {
		var list corev1.PodList
		must(t, c.List(t.Context(), &list, client.InNamespace(podsOnly), client.MatchingLabels{provider.LabelUID: string(p.UID)}))
		for _, pod := range list.Items {
			out[pod.UID] = pod.Name
		}
	}
	return out
}

// installation returns the installation ID that the operator logged at its start.
func (o *operator) installation(t *testing.T) string {
	t.Helper()
	id := regexp.MustCompile(`"installation":"([^"]+)"`).FindStringSubmatch(o.log.String())
	if id == nil {
		t.Fatal("the operator has logged no installation ID")
	}
	return id[1]
}
