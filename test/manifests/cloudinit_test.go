package manifests

import (
	"os"
	"path/filepath"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	shipped "github.com/egress-proxies/egress-proxies-operator/config"
)

func TestCloudInit_SamplesReferToTheSecretWithTheTemplate(t *testing.T) {
	secret := find[corev1.Secret](t, kustomize(t, "cloud-init"), "Secret", "proxy-cloud-init")
	if secret.Labels[v1alpha1.LabelCloudInit] != v1alpha1.LabelValueTrue || string(secret.Data[v1alpha1.DefaultCloudInitKey]) != shipped.CloudInit {
		t.Errorf("the Secret lacks the label or the template: %+v", secret)
	}
	files, err := filepath.Glob(filepath.Join(root, "config", "samples", "proxy*.yaml"))
	must(t, err)
	users := 0
	for _, file := range files {
		text, err := os.ReadFile(file)
		must(t, err)
		for _, o := range decode(t, string(text)) {
			path := []string{"spec", "cloudInit"}
			if o.GetKind() == v1alpha1.KindProxyPool {
				path = []string{"spec", "template", "spec", "cloudInit"}
			}
			if cloudInit, found, _ := unstructured.NestedMap(o.Object, path...); found {
				users++
				if name, _, _ := unstructured.NestedString(cloudInit, "secretRef", "name"); name != secret.Name {
					t.Errorf("%s refers to the Secret %q, want %s", file, name, secret.Name)
				}
			}
		}
	}
	if users == 0 {
		t.Error("no sample has spec.cloudInit")
	}
}
