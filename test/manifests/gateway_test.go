package manifests

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
	"net/http"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/ports"
)

// gatewayName is the name of the gateway's Deployment, Service and Secret.
const gatewayName = "egress-proxies-gateway"

// gatewayPod returns a Pod that the gateway's Deployment would create.
func (o objects) gatewayPod(t *testing.T) *corev1.Pod {
	t.Helper()
	d := find[appsv1.Deployment](t, o, "Deployment", gatewayName)
	return &corev1.Pod{Namespace: d.Namespace, Name: gatewayName, Labels: d.Spec.Template.Labels, Spec: d.Spec.Template.Spec}
}

// gatewayToken returns the GATEWAY_TOKEN entry of the Pod's environment, if it has one.
func gatewayToken(t *testing.T, c client.Client, pod *corev1.Pod) []string {
	t.Helper()
	for _, e := range pod.Spec.Containers[0].Env {
		if e.Name == "GATEWAY_TOKEN" {
			s, ref := &corev1.Secret{}, e.ValueFrom.SecretKeyRef
			must(t, c.Get(t.Context(), client.ObjectKey{Namespace: pod.Namespace, Name: ref.Name}, s))
			return []string{e.Name + "=" + string(s.Data[ref.Key])}
		}
	}
	return nil
}

// TestGateway_ConnectsToTheOperator runs both programs from the image with the chart's arguments
// and Secrets, and TLS on both.
func TestGateway_ConnectsToTheOperator(t *testing.T) {
	c := newClient(t, config)
	release(t, c, "--set", "gateway.enabled=true,gateway.tls.existingSecret=certificate,discovery.tls.existingSecret=certificate")

	cert, key := keyPair()
	s := &corev1.Secret{
		Namespace: system, Name: "certificate",
		StringData: map[string]string{"tls.crt": cert, "tls.key": key, "ca.crt": cert},
	}
	must(t, c.Create(t.Context(), s))
	t.Cleanup(func() { _ = c.Delete(context.WithoutCancel(t.Context()), s) })

	o := decode(t, mustHelm(t, "get", "manifest", name))
	op, pod := start(t, c, o, "providers: []\n"), o.gatewayPod(t)

	container, status, secure := pod.Spec.Containers[0], ports.Address(t), ports.Address(t)
	_, apiPort, err := net.SplitHostPort(op.api)
	must(t, err)
	local := strings.NewReplacer(append(mounted(t, c, pod), "egress-proxies-discovery.$(POD_NAMESPACE).svc:8090", "localhost:"+apiPort, ":9090", status)...)
	args := []string{"--listen", ports.Address(t), "--tls-listen", secure}
	for _, a := range container.Args {
		args = append(args, local.Replace(a))
	}
	if !slices.Contains(args, "--api=https://localhost:"+apiPort) {
		t.Fatalf("the gateway does not use the API's Service: %q", args)
	}

	image := strings.TrimSuffix(program(t), "/usr/local/bin/operator")
	cmd, log := exec.CommandContext(t.Context(), filepath.Join(image, container.Command[0]), args...), &lockedBuffer{}
	cmd.Env, cmd.Stderr = gatewayToken(t, c, pod), log
	must(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Wait() // the test's context has killed it
		t.Logf("the gateway's log:\n%s", log)
	})

	for _, path := range []string{container.LivenessProbe.HTTPGet.Path, container.ReadinessProbe.HTTPGet.Path, "/metrics"} {
		eventually.True(t, path, func() bool { code, _ := get(t, "http://"+status+path); return code == http.StatusOK })
	}

	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(cert))
	conn, err := (&tls.Dialer{Config: &tls.Config{RootCAs: roots, ServerName: "localhost"}}).DialContext(t.Context(), "tcp", secure)
	must(t, err)
	must(t, conn.Close())
	op.stop(t)
}

func TestGateway_TokenSurvivesUpgradeRollbackAndReinstall(t *testing.T) {
	c := newClient(t, config)
	release(t, c)
	mustHelm(t, "upgrade", name, operatorChart, "--set", "gateway.enabled=true")
	pod := decode(t, mustHelm(t, "get", "manifest", name)).gatewayPod(t)
	first := gatewayToken(t, c, pod)[0]
	if value := strings.TrimPrefix(first, "GATEWAY_TOKEN="); len(value) < 32 || value == tokenOf(t, c) {
		t.Error("the gateway token is too short or equals the API token")
	}

	for _, args := range [][]string{
		{"upgrade", name, operatorChart, "--set", "gateway.enabled=true"},
		{"rollback", name, "1"},
		{"uninstall", name},
		{"install", name, operatorChart, "--set", "gateway.enabled=true"},
	} {
		if mustHelm(t, args...); gatewayToken(t, c, pod)[0] != first {
			t.Fatalf("helm %s changed the gateway token", args[0])
		}
	}
}

func TestGateway_IsOffByDefault(t *testing.T) {
	for _, values := range []string{"", "gateway: null", "discovery: {requireAuth: false}"} {
		out := mustHelm(t, "template", name, operatorChart, "--values", valuesFile(t, values), "--set", "networkPolicy.enabled=true,monitoring.podMonitor.enabled=true")
		if strings.Contains(strings.ToLower(out), "gateway") {
			t.Errorf("the values %q render a part of the gateway:\n%s", values, out)
		}
	}
}

func TestGateway_SelectorsKeepItApartFromTheOperator(t *testing.T) {
	o := kustomizeWith(t, all...)
	gateway, operator := o.gatewayPod(t), o.pod(t, "operator")

	only := func(what string, selector map[string]string, want, other *corev1.Pod) {
		if s := labels.SelectorFromSet(selector); !s.Matches(labels.Set(want.Labels)) || s.Matches(labels.Set(other.Labels)) {
			t.Errorf("%s selects %v, want only %s", what, selector, want.Name)
		}
	}

	only("the Service", find[corev1.Service](t, o, "Service", gatewayName).Spec.Selector, gateway, operator)
	only("the gateway's policy", find[networkingv1.NetworkPolicy](t, o, "NetworkPolicy", gatewayName).Spec.PodSelector.MatchLabels, gateway, operator)
	api := find[networkingv1.NetworkPolicy](t, o, "NetworkPolicy", "egress-proxies-api-for-gateway").Spec
	only("the API's policy", api.PodSelector.MatchLabels, operator, gateway)
	only("the rule of the API's policy", api.Ingress[0].From[0].PodSelector.MatchLabels, gateway, operator)
	if mount := gateway.Spec.AutomountServiceAccountToken; mount == nil || *mount {
		t.Error("the gateway gets a service account token")
	}
}

func TestGateway_ValuesHaveEffect(t *testing.T) {
	o := template(t, `
flags: {gateway-url: "https://gateway.example.com:3129"}
discovery: {tls: {existingSecret: public}}
tolerations: [{operator: Exists}]
gateway:
  enabled: true
  replicas: 7
  token: {existingSecret: mine}
  api: {url: "https://api.example.com", caKey: ""}
  service: {type: LoadBalancer, port: 8000, annotations: {lb: internal}}
  drainSeconds: 300
  sessionAffinity: None
  flags: {max-sessions: 1000000}
  resources: {limits: {memory: 2Gi}}
  podAnnotations: {a: b}
  affinity: {nodeAffinity: {}}
`)

	text, err := yaml.Marshal([]any{find[appsv1.Deployment](t, o, "Deployment", gatewayName), find[corev1.Service](t, o, "Service", gatewayName)})
	must(t, err)
	for _, want := range []string{
		"replicas: 7", "name: mine", "--api=https://api.example.com", "type: LoadBalancer", "port: 8000", "lb: internal", "--drain-timeout=300s",
		"terminationGracePeriodSeconds: 310", "sessionAffinity: None", "--max-sessions=1000000", "memory: 2Gi", "a: b", "nodeAffinity: {}", "operator: Exists",
	} {
		if !strings.Contains(string(text), want+"\n") {
			t.Errorf("%q is missing", want)
		}
	}

	if strings.Contains(string(text), "api-ca") {
		t.Error("the gateway uses a CA file although gateway.api.caKey is empty")
	}
	if args := strings.Join(o.container(t).Args, " "); strings.Count(args, "--gateway-url=") != 1 || !strings.Contains(args, "gateway.example.com") {
		t.Errorf("the operator's arguments are %s", args)
	}
	for _, u := range o {
		if u.GetKind() == "Secret" && u.GetName() != tokenSecret {
			t.Errorf("the chart generates the Secret %s although gateway.token.existingSecret is set", u.GetName())
		}
	}
}
