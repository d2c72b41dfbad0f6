package kvm_test

import (
	"bytes"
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
	"github.com/egress-proxies/egress-proxies-operator/internal/providers/kvm"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/controlplane"
)

const samples = "../../../config/samples/"

// TestSample: the API server takes the sample's objects, and the entry in its comment what they ask for. How the host is
// reached is for the Secret to say, and there is none here.
func TestSample(t *testing.T) {
	cfg := controlplane.Config(t)
	plain, err := client.New(cfg, client.Options{})
	if err != nil {
		t.Fatal(err)
	}
	kube := client.WithFieldValidation(plain, metav1.FieldValidationStrict)
	for _, u := range sampleObjects(t, "proxy_kvm.yaml") {
		u.SetNamespace("default")
		if err := kube.Create(t.Context(), u, client.DryRunAll); err != nil {
			t.Errorf("%s: %v", u.GetKind(), err)
		}
	}

	proxy, template := sampleProxy(t, "proxy_kvm.yaml")
	uid := "00000000-0000-4000-8000-000000000001"
	_, err = sampleEntry(t, uncommented(textOf(t, samples+"proxy_kvm.yaml"), "#   ")).Plan(t.Context(), provider.CreateRequest{
		Name: provider.NameFromUID(uid), UID: uid, Namespace: "default", ProxyName: proxy.Name, Port: proxy.Spec.ListenPort(), CloudInit: filled(template),
		Placement: provider.Placement{
			Region: proxy.Spec.Placement.Region, Zone: proxy.Spec.Placement.Zone,
			MachineType: proxy.Spec.Placement.MachineType, Image: proxy.Spec.Placement.Image,
		},
		Credentials: &provider.Credentials{Username: "crawler", Password: "change-me"}, Spec: "v1-0123456789abcdef",
	})
	expect(t, "the sample's plan", err, provider.ErrDenied, "", "/etc/kvm-ssh/key")
}

// TestSampleConfigsDecode: so do the entry of the sample of a configuration and that of the overlay.
func TestSampleConfigsDecode(t *testing.T) {
	_, hidden, found := strings.Cut(textOf(t, samples+"providers-config.yaml"), "# - name: hypervisors\n")
	entry, _, end := strings.Cut(hidden, "# A Compute Engine VM")
	if !found || !end {
		t.Fatal("the sample of a configuration has no entry for hypervisors before that for a cloud")
	}
	entry = "providers:\n- name: hypervisors\n" + uncommented(entry, "# ")
	sampleEntry(t, entry)
	sampleEntry(t, regexp.MustCompile("(?m)^( *)# ([a-zA-Z]+: )").ReplaceAllString(strings.ReplaceAll(entry, "      network: egress\n", ""), "$1$2"))
	sampleEntry(t, textOf(t, samples+"overlay-kvm/providers.yaml"))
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

// filled is a template as the guest of the sample gets it.
func filled(template string) string {
	return strings.NewReplacer("${PROXY_PORT}", "3128", "${PROXY_USERNAME}", "crawler", "${PROXY_PASSWORD}", "change-me").Replace(template)
}

// sampleEntry returns the provider of a configuration's one entry.
func sampleEntry(t *testing.T, config string) provider.Provider {
	t.Helper()
	entries, err := registry.Parse([]byte(config), []string{kvm.Type})
	if err != nil || len(entries) != 1 {
		t.Fatalf("%d entries, %v\n%s", len(entries), err, config)
	}
	p, err := kvm.New(t.Context(), provider.Options{
		Name: entries[0].Name, Block: entries[0].Block(), Owner: owner,
		Window: provider.Window{Clock: clock.RealClock{}, CallTimeout: 30 * time.Second, Skew: 5 * time.Second},
	})
	if err != nil {
		t.Fatalf("%v\n%s", err, config)
	}
	t.Cleanup(func() { _ = p.(io.Closer).Close() })
	return p
}

func sampleObjects(t *testing.T, file string) (all []*unstructured.Unstructured) {
	t.Helper()
	for docs := yaml.NewYAMLOrJSONDecoder(bytes.NewReader([]byte(textOf(t, samples+file))), 4096); ; {
		u := &unstructured.Unstructured{}
		if err := docs.Decode(u); errors.Is(err, io.EOF) {
			return all
		} else if err != nil {
			t.Fatal(err)
		}
		all = append(all, u)
	}
}

// sampleProxy returns a sample's Proxy and the shipped cloud-init template, and checks the Secret with its credentials.
func sampleProxy(t *testing.T, file string) (p v1alpha1.Proxy, template string) {
	t.Helper()
	secrets := map[string]corev1.Secret{}
	for _, u := range sampleObjects(t, file) {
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

// What the page shows of configurations can be taken over, and its table names every key.
func TestConfigExamplesDecode(t *testing.T) {
	page, err := os.ReadFile("../../../docs/providers/kvm.md")
	if err != nil {
		t.Fatal(err)
	}
	examples := 0
	for _, block := range regexp.MustCompile("(?s)```yaml\n(.*?)```").FindAllStringSubmatch(string(page), -1) {
		if !strings.HasPrefix(block[1], "providers:") {
			continue
		}
		examples++
		entries, err := registry.Parse([]byte(block[1]), []string{kvm.Type, "local", "gcp", "kubernetes"})
		if err != nil {
			t.Errorf("%v\n%s", err, block[1])
			continue
		}
		for _, e := range entries {
			if e.Type != kvm.Type {
				continue
			}
			p, err := kvm.New(t.Context(), provider.Options{
				Name: e.Name, Block: e.Block(), Owner: owner, Window: provider.Window{Clock: clock.RealClock{}, CallTimeout: 30 * time.Second, Skew: 5 * time.Second},
			})
			if err != nil {
				t.Errorf("%v\n%s", err, block[1])
				continue
			}
			if err := p.(io.Closer).Close(); err != nil {
				t.Error(err)
			}
		}
	}
	if examples == 0 {
		t.Error("the page has no example of a configuration")
	}
	for _, key := range keysOf(reflect.TypeFor[kvm.Config](), "") {
		if !strings.Contains(string(page), "| `"+key+"` |") {
			t.Errorf("the page's tables have no row for %s", key)
		}
	}
}

// keysOf returns the names of a block's keys, those of its members alone.
func keysOf(of reflect.Type, before string) (all []string) {
	for f := range of.Fields() {
		key, inner := before+f.Tag.Get("json"), f.Type
		if (inner.Kind() == reflect.Slice || inner.Kind() == reflect.Map) && inner.Elem().Kind() == reflect.Struct && inner.Elem().PkgPath() == of.PkgPath() {
			all = append(all, keysOf(inner.Elem(), "")...)
			continue
		}
		all = append(all, key)
	}
	return all
}
