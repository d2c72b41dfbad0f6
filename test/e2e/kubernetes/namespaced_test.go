//go:build e2e

package kubernetes

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	clientgo "k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

// releaseName names the chart's release, its objects and its provider. They must differ from those
// of the shared operator.
const releaseName = "e2e-chart"

// chartValues install an operator that watches all namespaces, and runs Pods in one.
const chartValues = `fullnameOverride: ` + releaseName + `
image: {repository: %[1]q, tag: %[2]q}
discovery: {token: {existingSecret: token}}
providers:
  kubernetes: {enabled: true, namespaces: [%[3]q]}
  entries:
  - name: ` + releaseName + `
    type: kubernetes
    kubernetes:
      namespaces: [%[3]q]
      image: %[4]q
      allowDestinations: [%[5]s/32]
      machineTypes:
        small: {requests: {cpu: 10m, memory: 48Mi}, limits: {memory: 192Mi}}
flags: {drain-timeout: 5s, provider-call-timeout: 3s, clock-skew-allowance: 1s}
`

func TestTheChartInstallsTheOperatorForOneNamespace(t *testing.T) {
	r := newRelease(t)
	f := r.fleet
	namespaced := []string{"--set", "rbac.namespaced=true,flags.metrics-secure=true,flags.gc-allow-namespaced=true,flags.namespace=" + f.namespace}
	r.upgrade(namespaced...)

	p := &v1alpha1.Proxy{ObjectMeta: metav1.ObjectMeta{Namespace: f.namespace, Name: "a"}, Spec: f.spec()}
	p.Spec.Provider = releaseName
	p.Spec.Attributes = map[string]v1alpha1.AttributeValue{"name": "a"}
	must(t, f.client.Create(t.Context(), p))
	p, _ = f.waitReady("a", 1)
	pod := f.pod(p)

	f.fetchBoth(t, f.lease(f.crawler(), "a"))
	r.wantNoSecretsElsewhere()
	r.wantNothingForbidden()
	proved(t, "installed by the chart for one namespace, the operator runs and leases a proxy, and cannot list the Secrets of other namespaces")

	for _, args := range [][]string{nil, namespaced} {
		r.upgrade(args...)
		f.fetchBoth(t, f.lease(f.crawler(), "a"))
		p, _ = f.waitReady("a", 1)
		if now := f.pod(p); now.UID != pod.UID {
			t.Errorf("the upgrade with %q replaced the Pod", args)
		}
		r.wantNothingForbidden()
	}
	r.wantNoSecretsElsewhere()

	// Only an operator with the same identity deletes the Pod.
	must(t, f.client.Delete(t.Context(), p))
	f.nothingLeft()
	r.wantNothingForbidden()
	proved(t, "helm upgrade to all namespaces and back to one keeps the proxy's Pod, which the operator then deletes with its Proxy")
}

// release is an installation of the chart in a namespace of its own, with a fleet whose crawlers
// talk to it.
type release struct {
	*fleet
	values string
	// home is Helm's directory for its cache and configuration.
	home string
}

// newRelease prepares an installation, and stops the shared operator for the rest of the test
// because it watches all namespaces.
func newRelease(t *testing.T) *release {
	t.Helper()
	sharedOperator := &fleet{cluster: shared, t: t}
	t.Cleanup(func() { must(t, sharedOperator.startOperator()) })
	must(t, sharedOperator.stopOperator())

	system := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{
		GenerateName: "e2e-system-", Labels: map[string]string{"pod-security.kubernetes.io/enforce": "restricted"},
	}}
	must(t, shared.client.Create(t.Context(), system))
	r := &release{home: t.TempDir()}
	// This is registered before the fleet's cleanup, so that the operator is still there when the
	// Proxies are deleted.
	t.Cleanup(func() {
		ctx := context.WithoutCancel(t.Context())
		r.helm("uninstall", releaseName, "--ignore-not-found")
		must(t, client.IgnoreNotFound(shared.client.Delete(ctx, &v1alpha1.ProviderHealth{ObjectMeta: metav1.ObjectMeta{Name: releaseName}})))
		must(t, shared.client.Delete(ctx, system))
	})

	own := *shared
	own.system = system.Name
	r.fleet = newFleet(t)
	r.cluster = &own

	tokenSecret := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: r.system, Name: "token"}, StringData: map[string]string{"token": token}}
	must(t, r.client.Create(t.Context(), tokenSecret))
	repository, tag := r.operatorImage()
	r.values = filepath.Join(r.home, "values.yaml")
	must(t, os.WriteFile(r.values, fmt.Appendf(nil, chartValues, repository, tag, r.namespace, r.squid, r.targetIP), 0o600))
	return r
}

func (r *release) helm(args ...string) {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()

	cmd := exec.CommandContext(ctx, "hack/tool", append([]string{"helm", "--namespace", r.system}, args...)...)
	cmd.Dir = filepath.Join("..", "..", "..")
	cmd.Env = append(os.Environ(), "HELM_CACHE_HOME="+r.home, "HELM_CONFIG_HOME="+r.home, "HELM_DATA_HOME="+r.home)
	if out, err := cmd.CombinedOutput(); err != nil {
		r.t.Fatalf("helm %q: %v\n%s", args, err, out)
	}
}

// upgrade installs or upgrades the release, and waits until a new Pod leads and no other is left.
func (r *release) upgrade(args ...string) {
	r.t.Helper()
	before := map[string]bool{}
	for _, pod := range r.operatorPods() {
		before[pod.Name] = true
	}

	r.helm(append([]string{"upgrade", "--install", releaseName, "charts/egress-proxies-operator", "--values", r.values}, args...)...)
	wait(r.t, 2*time.Minute, "the rollout", func() string {
		pods := r.operatorPods()
		if len(pods) != 1 || before[pods[0].Name] {
			return fmt.Sprintf("the operator has %d Pods, and they are not just the new one", len(pods))
		}
		if _, err := r.leader(r.t.Context()); err != nil {
			return err.Error() + ": " + podProblems(&pods[0])
		}
		return ""
	})
}

func (r *release) operatorPods() []corev1.Pod {
	r.t.Helper()
	list := &corev1.PodList{}
	must(r.t, r.client.List(r.t.Context(), list, client.InNamespace(r.system)))
	return list.Items
}

func (r *release) wantNothingForbidden() {
	r.t.Helper()
	for _, pod := range r.operatorPods() {
		log, err := r.kube.CoreV1().Pods(r.system).GetLogs(pod.Name, &corev1.PodLogOptions{}).DoRaw(r.t.Context())
		must(r.t, err)
		if len(log) == 0 || strings.Contains(strings.ToLower(string(log)), "forbidden") {
			r.t.Errorf("the log of %s is empty or reports a forbidden request:\n%s", pod.Name, log)
		}
	}
}

func (r *release) wantNoSecretsElsewhere() {
	r.t.Helper()
	config := rest.CopyConfig(r.config)
	config.Impersonate.UserName = "system:serviceaccount:" + r.system + ":" + releaseName
	kube, err := clientgo.NewForConfig(config)
	must(r.t, err)

	_, err = kube.CoreV1().Secrets(r.namespace).List(r.t.Context(), metav1.ListOptions{})
	must(r.t, err)
	for _, namespace := range []string{metav1.NamespaceAll, metav1.NamespaceDefault, r.system, operatorNamespace} {
		if _, err := kube.CoreV1().Secrets(namespace).List(r.t.Context(), metav1.ListOptions{}); !apierrors.IsForbidden(err) {
			r.t.Errorf("listing the Secrets of the namespace %q as the operator ended with %v, want Forbidden", namespace, err)
		}
	}
}
