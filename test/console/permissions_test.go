package console

import (
	"path/filepath"

	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

// browseAs opens a console with the Kubernetes permissions of a user.
func (w *world) browseAs(user string) *browser {
	config, err := clientcmd.LoadFromFile(w.env["KUBECONFIG"])
	w.must(err)
	for _, info := range config.AuthInfos {
		info.Impersonate = user
	}
	file := filepath.Join(w.dir, user)
	w.must(clientcmd.WriteToFile(*config, file))

	w.environ = append(w.environ, "DISCOVERY_TOKEN="+w.env["DISCOVERY_TOKEN"])
	return w.browse(w.start("console", "--kubeconfig", file, "--api", w.env["EGRESS_API"]))
}

// readWithoutWriting opens a console for a user who has the permissions to read that the guide lists.
func (w *world) readWithoutWriting() {
	name := metav1.ObjectMeta{Name: "reader"}
	w.must(w.kube.Create(w.Context(), &rbacv1.ClusterRole{ObjectMeta: name, Rules: []rbacv1.PolicyRule{
		{APIGroups: []string{v1alpha1.Group, ""}, Resources: []string{"proxypools", "budgets", "providerhealths", "events"}, Verbs: []string{"list"}},
		{APIGroups: []string{v1alpha1.Group}, Resources: []string{"proxies"}, Verbs: []string{"get"}},
	}}))
	w.must(w.kube.Create(w.Context(), &rbacv1.ClusterRoleBinding{
		ObjectMeta: name, RoleRef: rbacv1.RoleRef{Kind: "ClusterRole", Name: "reader"}, Subjects: []rbacv1.Subject{{Kind: "User", Name: "reader"}},
	}))

	b, member := w.browseAs("reader"), w.members()[0].Name
	for _, page := range [][2]string{
		{"/", "budget acme"}, {"/pools", "Rotation budget"}, {"/costs", "acme default Spent"}, {"/providers", "local local Ready"},
		{"/proxies/default/" + member, "Healthy True ProbeSucceeded"},
	} {
		b.visit(page[0])
		b.awaitText("main", page[1])
		b.awaitText("#status", "Live")
	}

	b.click("[action$='/cordon'] button")
	b.confirm("Cordon " + member + "?")
	b.awaitText("#toast", `User "reader" cannot patch`)
}

// limitToUsersPermissions opens a console for a user who may only list the pools of one namespace.
func (w *world) limitToUsersPermissions() {
	name := metav1.ObjectMeta{Namespace: "default", Name: "viewer"}
	w.must(w.kube.Create(w.Context(), &rbacv1.Role{
		ObjectMeta: name, Rules: []rbacv1.PolicyRule{{APIGroups: []string{v1alpha1.Group}, Resources: []string{"proxypools"}, Verbs: []string{"list"}}},
	}))
	w.must(w.kube.Create(w.Context(), &rbacv1.RoleBinding{
		ObjectMeta: name, RoleRef: rbacv1.RoleRef{Kind: "Role", Name: "viewer"}, Subjects: []rbacv1.Subject{{Kind: "User", Name: "viewer"}},
	}))

	b := w.browseAs("viewer")
	b.visit("/providers")
	b.awaitText("main", `User "viewer" cannot list`)
	b.visit("/pools")
	b.click("[action$='/scale'] button")
	b.confirm("Scale shop")
	b.awaitText("#toast", `User "viewer" cannot patch`)
}
