package gcp_test

import (
	"errors"
	"io"
	"os"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/yaml"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/config"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/registry"
	"github.com/egress-proxies/egress-proxies-operator/internal/providers/gcp"
	"github.com/egress-proxies/egress-proxies-operator/internal/providers/local"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/controlplane"
)

const sampleFile = "../../../config/samples/proxy_gcp.yaml"

// TestSample: the API server takes the sample's objects, and the provider of the entry in its comment what they ask for, as does
// one without a firewall: the sample's credentials restrict it, too.
func TestSample(t *testing.T) {
	cfg := controlplane.Config(t)
	plain, err := client.New(cfg, client.Options{})
	if err != nil {
		t.Fatal(err)
	}
	kube := client.WithFieldValidation(plain, metav1.FieldValidationStrict)
	for _, u := range sampleObjects(t) {
		u.SetNamespace("default")
		if err := kube.Create(t.Context(), u, client.DryRunAll); err != nil {
			t.Errorf("%s: %v", u.GetKind(), err)
		}
	}

	proxy, template := sampleProxy(t)
	uid := "00000000-0000-4000-8000-000000000001"
	req := provider.CreateRequest{
		Name: provider.NameFromUID(uid), UID: uid, Namespace: "default", ProxyName: proxy.Name, Port: proxy.Spec.ListenPort(), CloudInit: filled(template),
		Placement: provider.Placement{
			Region: proxy.Spec.Placement.Region, Zone: proxy.Spec.Placement.Zone,
			MachineType: proxy.Spec.Placement.MachineType, Image: proxy.Spec.Placement.Image,
		},
		Credentials: &provider.Credentials{Username: "crawler", Password: "change-me"}, Spec: "v1-0123456789abcdef",
	}
	for _, config := range []string{uncommented(textOf(t, sampleFile), "#   "), "providers: [{name: cloud, type: gcp, gcp: {project: crawlers-123456}}]"} {
		if _, err := entryOf(t, config).Plan(t.Context(), req); err != nil {
			t.Errorf("%v\n%s", err, config)
		}
	}
}

// filled is a template as the VM of the sample gets it.
func filled(template string) string {
	return strings.NewReplacer("${PROXY_PORT}", "3128", "${PROXY_USERNAME}", "crawler", "${PROXY_PASSWORD}", "change-me").Replace(template)
}

// TestConfigExamplesDecode: what the page and the sample of a configuration show can be taken over, and the page names every
// key.
func TestConfigExamplesDecode(t *testing.T) {
	page := textOf(t, "../../../docs/providers/gcp.md")
	examples := 0
	for _, block := range regexp.MustCompile("(?s)```yaml\n(.*?)```").FindAllStringSubmatch(page, -1) {
		if strings.HasPrefix(block[1], "providers:") {
			entryOf(t, block[1])
			examples++
		}
	}
	if examples != 1 {
		t.Errorf("the page has %d examples of a configuration", examples)
	}
	runbook := regexp.MustCompile(`(?s)<<END\n(providers:.*?)\nEND\n`).FindStringSubmatch(page)
	if runbook == nil {
		t.Fatal("the page has no runbook with a configuration")
	}
	entryOf(t, strings.NewReplacer("$PROJECT", "project-a", "$REGION", "us-central1", "$OPERATOR", "192.0.2.1", "$ME", "192.0.2.2").Replace(runbook[1]))
	for _, key := range keysOf(reflect.TypeFor[gcp.Config](), "") {
		if !strings.Contains(page, "\n| `"+key+"` |") {
			t.Errorf("the page's table has no row for %s", key)
		}
	}

	sample := textOf(t, "../../../config/samples/providers-config.yaml")
	shown, hidden, found := strings.Cut(sample, "# - name: cloud\n")
	if !found {
		t.Fatal("the sample of a configuration has no entry for a cloud")
	}
	hidden, _, _ = strings.Cut(hidden, "# A Hetzner") // The next entry begins there.
	entryOf(t, shown+"- name: cloud\n"+uncommented(hidden, "# "))
}

func textOf(t *testing.T, file string) string {
	t.Helper()
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

// uncommented returns the lines of a comment that begin with prefix, without it.
func uncommented(text, prefix string) string {
	var out strings.Builder
	for line := range strings.Lines(text) {
		if inner, ok := strings.CutPrefix(line, prefix); ok {
			out.WriteString(inner)
		}
	}
	return out.String()
}

// entryOf returns the provider of the one entry for Compute Engine in a configuration.
func entryOf(t *testing.T, config string) provider.Provider {
	t.Helper()
	entries, err := registry.Parse([]byte(config), []string{gcp.Type, local.Type})
	if err != nil {
		t.Fatalf("%v\n%s", err, config)
	}
	for _, e := range entries {
		if e.Type != gcp.Type {
			continue
		}
		p, err := gcp.New(t.Context(), provider.Options{
			Name: e.Name, Block: e.Block(), Owner: owner, Window: provider.Window{Clock: clock.RealClock{}, CallTimeout: 30 * time.Second, Skew: 5 * time.Second},
		})
		if err != nil {
			t.Fatalf("%v\n%s", err, config)
		}
		t.Cleanup(func() { _ = p.(io.Closer).Close() })
		return p
	}
	t.Fatalf("no entry of type %s in\n%s", gcp.Type, config)
	return nil
}

func sampleObjects(t *testing.T) (all []*unstructured.Unstructured) {
	t.Helper()
	for docs := yaml.NewYAMLOrJSONDecoder(strings.NewReader(textOf(t, sampleFile)), 4096); ; {
		u := &unstructured.Unstructured{}
		if err := docs.Decode(u); errors.Is(err, io.EOF) {
			return all
		} else if err != nil {
			t.Fatal(err)
		}
		all = append(all, u)
	}
}

// sampleProxy returns the sample's Proxy and the shipped cloud-init template, and checks the Secret with its credentials.
func sampleProxy(t *testing.T) (p v1alpha1.Proxy, template string) {
	t.Helper()
	secrets := map[string]corev1.Secret{}
	for _, u := range sampleObjects(t) {
		var s corev1.Secret
		var err error
		if u.GetKind() == "Proxy" {
			err = runtime.DefaultUnstructuredConverter.FromUnstructuredWithValidation(u.Object, &p, true)
		} else if err = runtime.DefaultUnstructuredConverter.FromUnstructuredWithValidation(u.Object, &s, true); err == nil {
			secrets[s.Name] = s
		}
		if err != nil {
			t.Fatalf("%s: %v", u.GetKind(), err)
		}
	}
	auth := secrets[p.Spec.Auth.SecretRef.Name]
	if auth.Type != corev1.SecretTypeBasicAuth || auth.Labels[v1alpha1.LabelProxyAuth] != "true" {
		t.Errorf("the operator cannot read the credentials: type %q, labels %v", auth.Type, auth.Labels)
	}
	return p, config.CloudInit
}

// keysOf returns the names of a block's keys, those of its members with a dot.
func keysOf(of reflect.Type, before string) (all []string) {
	for f := range of.Fields() {
		key := before + f.Tag.Get("json")
		if f.Type.Kind() == reflect.Struct {
			all = append(all, keysOf(f.Type, key+".")...)
			continue
		}
		all = append(all, key)
	}
	return all
}
