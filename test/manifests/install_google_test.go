package manifests

import (
	"context"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

func TestInstallGuide_GoogleCloudGivesTheOperatorItsKey(t *testing.T) {
	c := newClient(t, config)
	release(t, c)
	key := &corev1.Secret{Namespace: system, Name: "gcp-credentials"}
	t.Cleanup(func() { _ = c.Delete(context.WithoutCancel(t.Context()), key) })

	// The shared cluster has the namespace and the CRDs, and neither Google nor a running operator.
	all := slices.DeleteFunc(commands(t, "With VMs on Google Cloud"), func(command string) bool {
		return slices.ContainsFunc([]string{
			"gcloud ", "epx ", "kubectl create namespace ", "kubectl label namespace ", "helm upgrade --install egress-proxies-crds ",
		}, func(prefix string) bool { return strings.HasPrefix(command, prefix) })
	})
	for i := range all {
		all[i] = "PROJECT=project-a CLUSTER_RANGE=198.18.0.7/32\n" + all[i]
	}
	newReader(t, adminKubeconfig(t)).follow(all)

	must(t, c.Get(t.Context(), client.ObjectKeyFromObject(key), key))
	d := &appsv1.Deployment{}
	must(t, c.Get(t.Context(), client.ObjectKey{Namespace: system, Name: name}, d))
	mounted := slices.ContainsFunc(d.Spec.Template.Spec.Volumes, func(v corev1.Volume) bool {
		return v.Secret != nil && v.Secret.SecretName == key.Name
	})
	if !mounted || key.Data["credentials.json"] == nil {
		t.Errorf("the operator has no credentials.json in its volumes %+v", d.Spec.Template.Spec.Volumes)
	}
}
