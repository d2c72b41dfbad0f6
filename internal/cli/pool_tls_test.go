package cli

import (
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/config"
)

// clusterWithCloud is fakeCluster with a second provider, named cloud.
func clusterWithCloud(t *testing.T) kube.Client {
	c := fakeCluster(t)
	cloud := &v1alpha1.ProviderHealth{Name: "cloud"}
	cloud.Status.Type = "hetzner"
	if err := c.Create(t.Context(), cloud); err != nil {
		t.Fatal(err)
	}
	return c
}

const onCloud = " --provider cloud --region fsn1 --no-wait"

func TestCreatePool_EncryptsWhereTheTemplateCan(t *testing.T) {
	c := clusterWithCloud(t)
	copied := writeFile(t, t.TempDir(), "copied.yaml", config.CloudInit+"# with a change\n")
	plain := writeFile(t, t.TempDir(), "plain.yaml", config.CloudInitV1)
	for _, s := range []struct {
		name, flags, note string
		encrypted         bool
	}{
		{"default", onCloud, `--tls=false`, true},
		{"copied", onCloud + " --cloud-init " + copied, `--tls=false`, true},
		{"stated", onCloud + " --tls", `\ACreated`, true},
		{"declined", onCloud + " --tls=false", `\ACreated`, false},
		{"plain", onCloud + " --cloud-init " + plain, `unencrypted`, false},
		{"image", onCloud + " --cloud-init none", `unencrypted`, false},
		{"here", " --provider own --no-wait", `\ACreated`, false},
	} {
		runSteps(t, c, []step{{"create pool " + s.name + s.flags, 0, s.note}})

		var pool v1alpha1.ProxyPool
		if err := c.Get(t.Context(), kube.ObjectKey{Namespace: "default", Name: s.name}, &pool); err != nil {
			t.Fatal(err)
		}
		err := c.Get(t.Context(), kube.ObjectKey{Namespace: "default", Name: s.name + "-tls"},
			&metav1.PartialObjectMetadata{APIVersion: "v1", Kind: "Secret"})
		if tls := pool.Spec.Template.Spec.TLS; (tls != nil) != s.encrypted || (err == nil) != s.encrypted {
			t.Errorf("%s: spec.tls is %v, and reading its Secret gives %v; want TLS to be %t",
				s.name, tls, err, s.encrypted)
		}
	}
}

func TestCreatePool_DryRunAddsNoCertificateAndRemovesNone(t *testing.T) {
	// tls would be the last field of the output.
	const withoutTLS = `provider: cloud\n$`
	runSteps(t, clusterWithCloud(t), []step{
		{"create pool de --dry-run" + onCloud, 0, withoutTLS},
		{"create pool de" + onCloud, 0, `Created`},
		{"create pool de --dry-run" + onCloud, 0, `(?s)^Leaving out the Secret de-auth[^\n]*\n---\n[^\n]*\nkind: ProxyPool.*name: de-tls`},
		{"create pool de --dry-run --tls=false" + onCloud, 0, withoutTLS},
	})
}

func TestCreatePool_DryRunHasTheCurrentTemplateUnlessThePoolHasTheFirst(t *testing.T) {
	const dryRun = " --cloud-init default --dry-run" + onCloud
	isolate(t)
	runSteps(t, nil, []step{{"create pool de" + dryRun, 0, `PROXY_TLS_CERT`}})

	first := writeFile(t, t.TempDir(), "first.yaml", config.CloudInitV1)
	runSteps(t, clusterWithCloud(t), []step{
		{"create pool de --cloud-init " + first + onCloud, 0, `Created`},
		{"create pool de" + dryRun, 0, `(?s)version 1.*package_update: true`},
		{"create pool de --tls" + dryRun, 0, `PROXY_TLS_CERT`},
		{"create pool fr" + dryRun, 0, `PROXY_TLS_CERT`},
	})
}

func TestCreatePool_DryRunWithoutAClusterSaysThatItsVMsLackTLS(t *testing.T) {
	_, _, stderr := offline(t, "", strings.Fields("create pool de --provider hetzner --cloud-init default --dry-run")...)
	if !strings.Contains(stderr, "without --tls") {
		t.Errorf("the notes are %q", stderr)
	}
}
