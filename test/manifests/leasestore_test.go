package manifests

import (
	"context"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

func TestLeaseStore_RejectsBadValues(t *testing.T) {
	valkey := func(fields string) string { return "leaseStore: {type: valkey, valkey: {" + fields + "}}" }
	for values, says := range map[string]string{
		"{replicas: 2, leaseStore: {type: file}}":       "leaseStore.type: file allows one replica, but replicas is 2",
		"leaseStore: {type: etcd}":                      "at '/leaseStore/type': value must be one of",
		"leaseStore: {file: {existingClaim: a}}":        "leaseStore.file: set leaseStore.type to file",
		"leaseStore: {valkey: {url: 'valkey://a'}}":     "leaseStore.valkey: set leaseStore.type to valkey",
		"extraEnv: [{name: EPX_LEASE_STORE, value: x}]": "extraEnv: the chart sets EPX_LEASE_STORE",
		valkey(""):                                           "leaseStore.valkey.url: must be valkey://",
		valkey("url: 'http://u:hunter2@a'"):                  "leaseStore.valkey.url: must be valkey://",
		valkey("url: 'valkey://u:hunter2@a'"):                "leaseStore.valkey.url: must not contain a password",
		valkey("url: 'valkey://a', ca: {existingSecret: a}"): "leaseStore.valkey.url does not use TLS",
		valkey("url: 'valkeys://a', ca: {existingSecret: a, existingConfigMap: a}"): "leaseStore.valkey.ca: set only one",
	} {
		_, output, err := helm(t, "template", name, operatorChart, "--values", valuesFile(t, values))
		if err == nil || !strings.Contains(output, says) || strings.Contains(output, "hunter2") {
			t.Errorf("%s: got %v, %s; want %q and no password", values, err, output, says)
		}
	}
}

func TestLeaseStore_FileValuesChooseTheClaim(t *testing.T) {
	o := template(t, "leaseStore: {type: file, file: {size: 5Gi, storageClassName: '1001'}}")
	spec := find[corev1.PersistentVolumeClaim](t, o, "PersistentVolumeClaim", "egress-proxies-leases").Spec
	if spec.Resources.Requests.Storage().String() != "5Gi" || *spec.StorageClassName != "1001" {
		t.Errorf("the claim is %+v", spec)
	}

	o = template(t, "leaseStore: {type: file, file: {existingClaim: '1002'}}")
	if slices.ContainsFunc(o, func(u *unstructured.Unstructured) bool { return u.GetKind() == "PersistentVolumeClaim" }) {
		t.Error("the chart creates a claim although one exists")
	}
	if got := volume(t, o, "leases").PersistentVolumeClaim.ClaimName; got != "1002" {
		t.Errorf("the Pod uses the claim %q", got)
	}
}

func TestLeaseStore_MountsOnlyTheCAOfASecret(t *testing.T) {
	const url = "valkeys://operator@a:26379,b:26379/1?sentinel=main"
	o := template(t, "leaseStore: {type: valkey, valkey: {url: '"+url+"', ca: {existingSecret: '1003'}}}")
	if s := volume(t, o, "valkey-ca").Secret; s.SecretName != "1003" || len(s.Items) != 1 || s.Items[0].Key != "ca.crt" {
		t.Errorf("the volume is %+v", s)
	}
	if got := env(t, o.container(t), "EPX_LEASE_STORE"); got != url {
		t.Errorf("the URL is %q", got)
	}
}

// chartsClaim returns the name of the chart's claim, which is deleted when the test ends.
func chartsClaim(t *testing.T, c client.Client) client.ObjectKey {
	claim := &corev1.PersistentVolumeClaim{Namespace: system, Name: "egress-proxies-leases"}
	t.Cleanup(func() {
		ctx := context.WithoutCancel(t.Context())
		must(t, client.IgnoreNotFound(c.Delete(ctx, claim)))
		// No controller runs here that would remove the claim's finalizer.
		must(t, client.IgnoreNotFound(c.Patch(ctx, claim, client.RawPatch("application/merge-patch+json", []byte(`{"metadata":{"finalizers":null}}`)))))
	})
	return client.ObjectKeyFromObject(claim)
}

func TestLeaseStore_TheClaimSurvivesItsRelease(t *testing.T) {
	c := newClient(t, config)
	key, first := chartsClaim(t, c), &corev1.PersistentVolumeClaim{}
	release(t, c, "--set", "leaseStore.type=file")
	must(t, c.Get(t.Context(), key, first))

	for _, args := range [][]string{
		{"uninstall", name},
		{"install", name, operatorChart, "--set", "leaseStore.type=file"},
	} {
		mustHelm(t, args...)
		now := &corev1.PersistentVolumeClaim{}
		if err := c.Get(t.Context(), key, now); err != nil || now.UID != first.UID || now.DeletionTimestamp != nil {
			t.Fatalf("helm %s has deleted the claim: %v", args[0], err)
		}
	}
}

// The API server rejects the strategy Recreate if an update leaves rollingUpdate behind.
func TestLeaseStore_AReleaseCanSwitchToTheFileAndBack(t *testing.T) {
	c := newClient(t, config)
	release(t, c)
	chartsClaim(t, c)

	for _, step := range []struct {
		store    string
		strategy appsv1.DeploymentStrategyType
	}{{"file", appsv1.RecreateDeploymentStrategyType}, {"memory", appsv1.RollingUpdateDeploymentStrategyType}} {
		notes := mustHelm(t, "upgrade", name, operatorChart, "--set", "leaseStore.type="+step.store)
		if strings.Contains(notes, "WARNING: leaseStore.type is memory") != (step.store == "memory") {
			t.Errorf("the notes for %s are:\n%s", step.store, notes)
		}
		d := &appsv1.Deployment{}
		must(t, c.Get(t.Context(), client.ObjectKey{Namespace: system, Name: name}, d))
		if d.Spec.Strategy.Type != step.strategy {
			t.Errorf("the strategy for %s is %+v", step.store, d.Spec.Strategy)
		}
	}
}

func TestLeaseStore_AnOverlayCanSwitchToTheFile(t *testing.T) {
	c := newClient(t, config)
	install(t, c, "default")
	kustomizeWith(t, "components/lease-store-file").apply(t, c, client.DryRunAll)
}

func volume(t *testing.T, o objects, name string) corev1.Volume {
	t.Helper()
	volumes := o.deployment(t).Spec.Template.Spec.Volumes
	i := slices.IndexFunc(volumes, func(v corev1.Volume) bool { return v.Name == name })
	if i < 0 {
		t.Fatalf("no volume %s in %+v", name, volumes)
	}
	return volumes[i]
}
