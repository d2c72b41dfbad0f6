//go:build linux

package main

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/clientcmd"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

// applySaysWhatItCannotCheck applies a Secret as a user who may write Secrets, but may not list Proxies.
func applySaysWhatItCannotCheck(u *user) {
	check := func(err error) {
		u.t.Helper()
		if err != nil {
			u.t.Fatal(err)
		}
	}
	c, err := kube.New(u.kubeConfig(), kube.Options{})
	check(err)
	writer := metav1.ObjectMeta{Namespace: "default", Name: "secret-writer"}
	check(c.Create(u.t.Context(), &rbacv1.Role{
		ObjectMeta: writer,
		Rules: []rbacv1.PolicyRule{
			{APIGroups: []string{""}, Resources: []string{"secrets"}, Verbs: []string{"*"}},
		},
	}))
	check(c.Create(u.t.Context(), &rbacv1.RoleBinding{
		ObjectMeta: writer,
		RoleRef:    rbacv1.RoleRef{Kind: "Role", Name: writer.Name},
		Subjects:   []rbacv1.Subject{{Kind: "User", Name: writer.Name}},
	}))
	kubeconfig, err := clientcmd.LoadFromFile(filepath.Join(u.dir, "kubeconfig"))
	check(err)
	for _, auth := range kubeconfig.AuthInfos {
		auth.Impersonate = writer.Name
	}
	path := filepath.Join(u.t.TempDir(), "kubeconfig")
	check(clientcmd.WriteToFile(*kubeconfig, path))

	const secret = "{apiVersion: v1, kind: Secret, metadata: {name: unchecked}, stringData: {password: new}}"
	// The API server learns of the role a moment after it is created.
	eventually.Succeeds(u.t, "the warning", func() error {
		r := u.run(secret, "apply", "--dry-run", "--kubeconfig", path, "-f", "-")
		if r.code != 0 ||
			!strings.Contains(r.stderr, "may replace running proxies, and those in default cannot be listed") {
			return fmt.Errorf("epx apply ended with %+v", r)
		}
		return nil
	})
}

func applyRemovesSecretKeys(u *user) {
	n := u.newTenant("keys")
	secret := func(fields string) string {
		return "{apiVersion: v1, kind: Secret, metadata: {name: login}, " + fields + "}"
	}
	c, err := kube.New(u.kubeConfig(), kube.Options{})
	if err != nil {
		u.t.Fatal(err)
	}

	stored := &corev1.Secret{Namespace: n.namespace, Name: "login"}
	wantKeys := func(want ...string) {
		u.t.Helper()
		var now corev1.Secret
		err := c.Get(u.t.Context(), kube.ObjectKeyFromObject(stored), &now)
		if got := slices.Sorted(maps.Keys(now.Data)); err != nil || !slices.Equal(got, want) {
			u.t.Errorf("the keys are %q (%v), want %q", got, err, want)
		}
	}

	n.do(secret("stringData: {kept: a, moved: a, removed: a, taken: a}"), "apply -f -").reads(u.t, 0)
	byHelm := kube.RawPatch(types.MergePatchType, []byte(`{"stringData": {"added": "b", "taken": "b"}}`))
	if err := c.Patch(u.t.Context(), stored, byHelm, kube.FieldOwner("helm")); err != nil {
		u.t.Fatal(err)
	}

	shorter := secret("stringData: {kept: a}, data: {moved: YQ==}")
	n.do(shorter, "apply --dry-run -f -").reads(u.t, 0, "data.removed: (hidden) -> (unset)")
	wantKeys("added", "kept", "moved", "removed", "taken")
	n.do(shorter, "apply -f -").reads(u.t, 0)
	wantKeys("added", "kept", "moved", "taken")
	n.do(secret("type: Opaque"), "apply -f -").reads(u.t, 0)
	wantKeys("added", "taken")
}
