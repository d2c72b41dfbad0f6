package docs

import (
	"encoding/json"
	"errors"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/config"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/catalog"
)

func TestEveryTypeHasASampleThatIsAdmitted(t *testing.T) {
	for _, name := range append(slices.Collect(maps.Keys(factories())), "external") {
		file, proxies := "config/samples/proxy_"+name+".yaml", 0
		if catalog.Lookup(name).Cloud != nil && name != "gcp" { // The next test has the pool of gcp.
			file = "config/samples/proxypool_" + name + ".yaml"
		}
		for _, doc := range documents(t, file, read(t, file)) {
			if doc["kind"] == "Proxy" || doc["kind"] == "ProxyPool" {
				proxies++
			}
			if err := dryRun(t, doc); err != nil {
				t.Errorf("%s: %v", file, err)
			}
		}
		if proxies == 0 {
			t.Errorf("%s has no Proxy", file)
		}
	}
}

func TestSamples_PoolsAreAdmitted(t *testing.T) {
	for _, file := range []string{"config/samples/proxypool_local.yaml", "config/samples/proxypool_gcp.yaml"} {
		docs := documents(t, file, read(t, file))
		if len(docs) != 1 || docs[0]["kind"] != "ProxyPool" {
			t.Fatalf("%s is not one ProxyPool", file)
		}
		if err := dryRun(t, docs[0]); err != nil {
			t.Errorf("%s: %v", file, err)
		}
	}
}

func TestSamples_TheSiteAndTheBudgetAreAdmitted(t *testing.T) {
	for _, file := range []string{"config/samples/site.yaml", "config/samples/budget.yaml"} {
		if err := dryRun(t, documents(t, file, read(t, file))[0]); err != nil {
			t.Errorf("%s: %v", file, err)
		}
	}
}

func TestSamples_TheCrawlersAreAdmittedAndTheGuideShowsTheFirst(t *testing.T) {
	const plain = "config/samples/crawler_cronjob.yaml"
	for _, file := range []string{plain, "config/samples/crawler_epx_cronjob.yaml"} {
		if err := dryRun(t, documents(t, file, read(t, file))[0]); err != nil {
			t.Errorf("%s: %v", file, err)
		}
	}

	if _, cronJob, _ := strings.Cut(read(t, plain), "\n"); !strings.Contains(read(t, "docs/guides/cluster-crawler.md"), cronJob+"```") {
		t.Errorf("%s differs from the CronJob in the guide", plain)
	}
}

// The sample providers file must work as it is, and also with its entries uncommented.
func TestEveryTypeHasASampleEntry(t *testing.T) {
	sample := read(t, "config/samples/providers-config.yaml")
	all := regexp.MustCompile(`(?m)^# (- name:|  )`).ReplaceAllString(sample, "$1")
	for name := range factories() {
		if !regexp.MustCompile(`(?m)^  type: ` + name + `$`).MatchString(all) {
			t.Errorf("no entry of type %s", name)
		}
	}

	r, err := registryOf(t, all)
	if err != nil {
		t.Fatal(err)
	}
	for _, h := range r.All() {
		if _, updates := h.Provider.(provider.CredentialUpdater); updates != catalog.Lookup(h.Type).UpdatesCredentials {
			t.Errorf("the descriptor of %s needs UpdatesCredentials: %t", h.Type, updates)
		}
	}
	// A kvm host's optional keys are commented out twice. Its key bridge replaces the key network.
	_, hypervisors, _ := strings.Cut(all, "- name: hypervisors\n")
	hypervisors, _, _ = strings.Cut(strings.ReplaceAll(hypervisors, "      network: egress\n", ""), "# A Compute Engine VM")
	hypervisors = "providers:\n- name: hypervisors\n" + regexp.MustCompile("(?m)^( *)# ([a-zA-Z]+: )").ReplaceAllString(hypervisors, "$1$2")
	for _, text := range []string{sample, hypervisors, read(t, "config/samples/overlay-kvm/providers.yaml")} {
		if err := build(t, text); err != nil {
			t.Error(err)
		}
	}
}

// commentedProviders returns the providers file that a sample shows in its comment.
func commentedProviders(sample string) (text string) {
	for _, line := range regexp.MustCompile(`(?m)^#   (.*\n)`).FindAllStringSubmatch(sample, -1) {
		text += line[1]
	}
	return text
}

func TestSamples_TheProviderInTheCommentAcceptsTheProxy(t *testing.T) {
	if err := build(t, commentedProviders(read(t, "config/samples/proxy_kubernetes.yaml"))); err != nil {
		t.Error(err)
	}
	gcpSample, kvmSample := read(t, "config/samples/proxy_gcp.yaml"), read(t, "config/samples/proxy_kvm.yaml")
	if err := plan(t, gcpSample, commentedProviders(gcpSample)); err != nil {
		t.Error(err)
	}
	// The sample's credentials restrict the proxy even without a firewall.
	if err := plan(t, gcpSample, "providers: [{name: cloud, type: gcp, gcp: {project: crawlers-123456}}]"); err != nil {
		t.Error(err)
	}
	// Planning a kvm proxy fails only when it needs the SSH key, which only a Secret provides.
	if err := plan(t, kvmSample, commentedProviders(kvmSample)); !errors.Is(err, provider.ErrDenied) || !strings.Contains(err.Error(), "/etc/kvm-ssh/key") {
		t.Errorf("got %v, want an error about the key", err)
	}
}

// plan plans the sample's Proxy with the shipped cloud-init template, and checks that the operator
// can read its credentials.
func plan(t *testing.T, sample, providers string) error {
	t.Helper()
	var proxy v1alpha1.Proxy
	var auth corev1.Secret
	for _, doc := range documents(t, "the sample", sample) {
		data, err := json.Marshal(doc)
		if err == nil {
			err = json.Unmarshal(data, map[any]any{"Proxy": &proxy, "Secret": &auth}[doc["kind"]])
		}
		if err != nil {
			t.Fatal(err)
		}
	}

	if auth.Name != proxy.Spec.Auth.SecretRef.Name || auth.Type != corev1.SecretTypeBasicAuth || auth.Labels[v1alpha1.LabelProxyAuth] != "true" {
		t.Errorf("the operator cannot read the credentials in %+v", auth.ObjectMeta)
	}

	r, err := registryOf(t, providers)
	if err != nil {
		t.Fatal(err)
	}

	const uid = "00000000-0000-4000-8000-000000000001"
	at := proxy.Spec.Placement
	_, err = r.All()[0].Provider.Plan(t.Context(), provider.CreateRequest{
		Name: provider.NameFromUID(uid), UID: uid, Namespace: "default", ProxyName: proxy.Name, Port: proxy.Spec.ListenPort(), Spec: "v1-0123456789abcdef",
		Placement:   provider.Placement{Region: at.Region, Zone: at.Zone, MachineType: at.MachineType, Image: at.Image},
		Credentials: &provider.Credentials{Username: "crawler", Password: "change-me"},
		CloudInit:   strings.NewReplacer("${PROXY_PORT}", "3128", "${PROXY_USERNAME}", "crawler", "${PROXY_PASSWORD}", "change-me").Replace(config.CloudInit),
	})
	return err
}
