package manifests

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	shipped "github.com/egress-proxies/egress-proxies-operator/config"
)

// The spec hash covers the text of a template, so even a changed comment would replace every VM. A
// new text needs a new file and key.
func TestCloudInit_ReleasedTemplateNeverChanges(t *testing.T) {
	const released = "c6730a682b45731b6503d9a3556cdb016f8aabc975f4581d0ec1d2a2be763a72"
	file, err := os.ReadFile(filepath.Join(root, "config", "cloud-init", "user-data.yaml"))
	must(t, err)
	secret := find[corev1.Secret](t, kustomize(t, "cloud-init"), "Secret", "proxy-cloud-init")
	for where, text := range map[string][]byte{"the file": file, "the Secret": secret.Data["user-data"], "epx": []byte(shipped.CloudInitV1)} {
		if got := fmt.Sprintf("%x", sha256.Sum256(text)); got != released {
			t.Errorf("version 1 in %s has the SHA-256 hash %s, want %s", where, got, released)
		}
	}
}

func TestCloudInit_SamplesReferToTheSecretWithTheTemplate(t *testing.T) {
	secret := find[corev1.Secret](t, kustomize(t, "cloud-init"), "Secret", "proxy-cloud-init")
	if secret.Labels[v1alpha1.LabelCloudInit] != v1alpha1.LabelValueTrue || string(secret.Data["user-data-v2"]) != shipped.CloudInit {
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
				if key, _, _ := unstructured.NestedString(cloudInit, "secretRef", "key"); string(secret.Data[key]) != shipped.CloudInit {
					t.Errorf("%s refers to the key %q, which does not have the current template", file, key)
				}
			}
		}
	}
	if users == 0 {
		t.Error("no sample has spec.cloudInit")
	}
}
