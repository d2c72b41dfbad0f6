package manifests

import (
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/controlplane"
)

// TestFromKustomizeToHelm follows the migration in the installation guide, and then upgrades. The
// token must stay the same.
func TestFromKustomizeToHelm(t *testing.T) {
	env, err := controlplane.New(t.Context())
	must(t, err)
	env.CRDDirectoryPaths = nil
	cfg, err := env.Start()
	must(t, err)
	t.Cleanup(func() { must(t, env.Stop()) })
	c, r := newClient(t, cfg), newReader(t, kubeconfigFor(t, cfg))
	token := func() string {
		s := &corev1.Secret{}
		must(t, c.Get(t.Context(), client.ObjectKey{Namespace: system, Name: tokenSecret}, s))
		return string(s.Data["token"])
	}

	r.follow(slices.DeleteFunc(commands(t, "With kustomize"), func(c string) bool { return strings.HasPrefix(c, "kubectl delete ") }))
	before := token()

	r.follow(append(commands(t, "Migrate from kustomize to Helm"), "kubectl -n "+system+" delete deployment "+name))
	for _, command := range commands(t, "With Helm") {
		if strings.HasPrefix(command, "cat ") || strings.HasPrefix(command, "helm upgrade ") {
			r.follow([]string{strings.Replace(command, "--install", "--install --take-ownership --force-conflicts", 1)})
		}
	}

	if token() != before {
		t.Error("the token is another")
	}
}
