package operator

import (
	"fmt"
	"net/http"
	"os"
	"sync"
	"sync/atomic"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/otlptest"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/ports"
)

// secretsWorld is a world in which the operator's peers echo the requests that they get. A unique
// sentinel string is planted in each place where a secret can be, even by mistake.
type secretsWorld struct {
	*world
	s        *sentinels
	tokens   string
	spans    *otlptest.Receiver
	recorder *objectRecorder
	// proxyMode says how the proxies respond. broken makes the probe URL and the control URL fail.
	proxyMode atomic.Int32
	broken    atomic.Bool
	// spareLists is locked while the cloud holds back the lists of the provider spare.
	spareLists sync.RWMutex
}

func newSecretsWorld(t *testing.T) *secretsWorld {
	t.Helper()
	s := newSentinels()
	s.register("DISCOVERY_TOKEN", testToken)
	x := &secretsWorld{world: newWorld(t), s: s, spans: otlptest.New(t)}
	x.recorder = x.watchAll()

	fatal(t, x.c.Create(t.Context(), x.credentials(s.at("a user"), s.at("a password"))))
	fatal(t, x.c.Create(t.Context(), &corev1.Secret{
		Namespace: x.ns, Name: "user-data", Labels: map[string]string{v1alpha1.LabelCloudInit: v1alpha1.LabelValueTrue},
		StringData: map[string]string{"user-data": "#cloud-config\n# " + s.at("a cloud-init") + " for ${PROXY_USERNAME} and ${PROXY_PASSWORD}\n"},
	}))

	x.origin = x.server(func(w http.ResponseWriter, r *http.Request) {
		if x.broken.Load() {
			http.Error(w, echo(r), http.StatusServiceUnavailable)
			return
		}
		w.WriteHeader(http.StatusNoContent)
	}).URL

	x.tokens = tempFile(t, "tokens.yaml", x.tokenFile("a token of the file"))
	return x
}

func (x *secretsWorld) tokenFile(place string) string {
	return fmt.Sprintf("tokens:\n- {name: crawler, token: %s, namespaces: [%s]}\n", x.s.at(place), x.ns)
}

// entries returns the providers file. The VMs of the cloud providers get the given addresses.
func (x *secretsWorld) entries(addresses []string) string {
	endpoint := x.computeEngine(addresses)
	cloud := func(name, project, key string) string { return x.gcp(name, project, endpoint, "credentialsFile: "+key) }
	broken := x.server(func(w http.ResponseWriter, r *http.Request) {
		http.Error(w, echo(r), http.StatusServiceUnavailable)
	})
	key := x.accountKey("operator", true)
	return providersOf(cloud("cloud", "project-a", key), cloud("spare", "project-b", key), cloud("quoting", "project-q", key),
		x.gcp("broken", "project-a", broken.URL, "anonymous: true"), x.gcp("refusing", "project-a", "http://"+ports.Address(x.T), "anonymous: true"),
		cloud("denied", "project-a", x.accountKey("nobody", false)),
		fmt.Sprintf("- name: %s\n  type: kubernetes\n  kubernetes: {kubeconfig: %s, namespace: pods}\n", x.named("pods"), x.podCluster()),
		fmt.Sprintf("- name: %s\n  type: kvm\n  kvm:\n%s", x.named("hypervisors"), x.hypervisors()))
}

// run starts a replica, which exports traces if traced is true.
func (x *secretsWorld) run(traced bool) *operatorProcess {
	// The control plane must not get trace headers either.
	env := append(interceptAPI(x.T, func(*http.Request) func() { return nil }),
		"OTEL_EXPORTER_OTLP_TRACES_ENDPOINT=http://"+x.s.at("the user of a collector")+":"+x.s.at("the password of a collector")+"@"+x.spans.HTTP+"/v1/traces",
		"OTEL_EXPORTER_OTLP_HEADERS=authorization=Bearer%20"+x.s.at("the token of a collector"), "OTEL_RESOURCE_ATTRIBUTES=deployment.environment.name=test",
		"OTEL_BSP_SCHEDULE_DELAY=200", fmt.Sprint("OTEL_SDK_DISABLED=", !traced))
	return x.startWith(env, "--log-level=5", "--gcp-wire-log-full-payloads", "--trace-health-probes", "--leader-elect", "--leader-election-lease-duration=30s",
		"--gc-interval=10s", "--gc-min-age=1m", "--gc-allow-namespaced", "--provider-check-interval=1s",
		"--provider-call-timeout=5s", "--drain-timeout=1s", "--deletion-poll=1s", "--provisioning-poll=1s", "--min-report-interval=1s",
		"--require-auth", "--token-file", x.tokens, "--judge-url", x.origin+"/?token="+x.s.at("a judge's URL"))
}

// plant creates a Proxy with sentinels in all fields that are meant for secrets, and in some others.
func (x *secretsWorld) plant(name string, spec v1alpha1.ProxySpec) {
	x.add(name, spec, authenticated, func(s *v1alpha1.ProxySpec) {
		s.HealthCheck.URL, s.HealthCheck.FailureThreshold = x.origin+"/?token="+x.s.at("a probe's URL"), new(int32(1))
		if s.Placement != nil {
			s.CloudInit = &v1alpha1.CloudInit{SecretRef: &v1alpha1.SecretKeyRef{Name: "user-data"}}
		}
	})
	x.annotate(name, "example.com/note", x.s.at("an annotation"))
}

// ask sends a request with a client's own traceparent, and returns the response with its headers.
func (x *secretsWorld) ask(p *operatorProcess, method, path, token, key, body string) (status int, answer string) {
	header := http.Header{"Authorization": {token}, "User-Agent": {x.s.at("a User-Agent")}, "Traceparent": {clientTraceparent}}
	if key != "" {
		header.Set("Idempotency-Key", key)
	}
	res, text := p.request(method, path, header, body)
	return res.StatusCode, fmt.Sprint(res.Header, text)
}

// healthy reports whether a Proxy's Healthy condition has the given reason.
func (x *secretsWorld) healthy(name, reason string) bool {
	c := meta.FindStatusCondition(x.get(name).Status.Conditions, v1alpha1.ConditionHealthy)
	return c != nil && c.Reason == reason
}

// writeTokens replaces the token file.
func (x *secretsWorld) writeTokens(text string) {
	x.Helper()
	fatal(x.T, os.WriteFile(x.tokens, []byte(text), 0o600))
}
