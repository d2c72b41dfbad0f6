package manifests

import (
	"slices"
	"strings"
	"testing"

	authorizationv1 "k8s.io/api/authorization/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

// account is the operator's service account as the API server sees it.
const account = "system:serviceaccount:" + system + ":" + name

// permission is "<verb> <resource>[.<group>][/<subresource>][ <object's name>]" in a namespace, or
// in all namespaces if that is empty.
type permission struct{ what, namespace string }

// may asks the API server whether the operator has the permission.
func may(t *testing.T, c client.Client, r permission) bool {
	t.Helper()
	a := &authorizationv1.ResourceAttributes{Namespace: r.namespace}
	fields := strings.Fields(r.what)
	if len(fields) == 3 {
		a.Name = fields[2]
	}
	a.Verb = fields[0]
	a.Resource, a.Subresource, _ = strings.Cut(fields[1], "/")
	a.Resource, a.Group, _ = strings.Cut(a.Resource, ".")

	review := &authorizationv1.SubjectAccessReview{Spec: authorizationv1.SubjectAccessReviewSpec{
		User: account, Groups: []string{"system:serviceaccounts", "system:serviceaccounts:" + system, "system:authenticated"}, ResourceAttributes: a,
	}}
	must(t, c.Create(t.Context(), review))
	return review.Status.Allowed
}

// inNamespace returns permissions in a namespace, or in all namespaces for "".
func inNamespace(namespace string, whats ...string) (out []permission) {
	for _, w := range whats {
		out = append(out, permission{w, namespace})
	}
	return out
}

// granted returns the permissions that the operator needs without a provider for Pods. See the RBAC
// markers in the code.
func granted() []permission {
	return append(inNamespace("",
		"get proxies.crawl.example.com x", "list proxies.crawl.example.com", "watch proxies.crawl.example.com", "patch proxies.crawl.example.com x",
		"create proxies.crawl.example.com", "delete proxies.crawl.example.com x",
		"get proxypools.crawl.example.com x", "list proxypools.crawl.example.com", "watch proxypools.crawl.example.com", "patch proxypools.crawl.example.com x",
		"update proxypools.crawl.example.com/status x", "update proxypools.crawl.example.com/finalizers x",
		"list sites.crawl.example.com", "watch sites.crawl.example.com", "patch sites.crawl.example.com/status x",
		"list budgets.crawl.example.com", "watch budgets.crawl.example.com", "patch budgets.crawl.example.com/status x",
		"patch proxies.crawl.example.com/status x", "list secrets", "watch secrets", "get namespaces kube-system",
		"create tokenreviews.authentication.k8s.io", "create subjectaccessreviews.authorization.k8s.io",
		"create events.events.k8s.io", "patch events.events.k8s.io x",
	), inNamespace(system, "list pods", "patch pods x", "create leases.coordination.k8s.io", "get leases.coordination.k8s.io "+name, "update leases.coordination.k8s.io "+name)...)
}

// refused returns permissions that the operator must never have.
func refused() []permission {
	return append(inNamespace("",
		"create proxypools.crawl.example.com", "update proxypools.crawl.example.com x", "delete proxypools.crawl.example.com x",
		"create sites.crawl.example.com", "update sites.crawl.example.com x", "delete sites.crawl.example.com x",
		"create budgets.crawl.example.com", "patch budgets.crawl.example.com x", "delete budgets.crawl.example.com x",
		"update proxies.crawl.example.com x", "deletecollection proxies.crawl.example.com",
		"update proxies.crawl.example.com/status x", "watch namespaces", "create namespaces", "list nodes", "list configmaps", "create pods/exec",
		"get pods/log", "impersonate users", "create serviceaccounts/token", "bind clusterroles.rbac.authorization.k8s.io",
		"escalate clusterroles.rbac.authorization.k8s.io", "create clusterrolebindings.rbac.authorization.k8s.io", "*  *.*",
	), inNamespace(system, "list configmaps", "create rolebindings.rbac.authorization.k8s.io", "patch deployments.apps x", "delete leases.coordination.k8s.io "+name,
		"update leases.coordination.k8s.io another", "create pods/exec", "create serviceaccounts/token "+name)...)
}

// forPods returns the permissions that the kubernetes provider needs in one of its namespaces,
// including that to get the Namespace itself.
func forPods(namespace string) []permission {
	return append(inNamespace(namespace,
		"get pods x", "list pods", "watch pods", "create pods", "patch pods x", "delete pods x", "get secrets x", "create secrets", "update secrets x",
		"delete secrets x", "list resourcequotas",
		"list poddisruptionbudgets.policy", "create poddisruptionbudgets.policy", "patch poddisruptionbudgets.policy x", "delete poddisruptionbudgets.policy x",
	), permission{"get namespaces " + namespace, namespace})
}

// check expects all the permissions to be granted, or none. It waits, because the authorizer learns
// of roles by watching them.
func check(t *testing.T, c client.Client, want bool, rights []permission) {
	t.Helper()
	var other []permission
	if !eventually.Holds(func() bool {
		other = slices.DeleteFunc(slices.Clone(rights), func(r permission) bool { return may(t, c, r) == want })
		return len(other) == 0
	}) {
		t.Errorf("granted is %v of %q", !want, other)
	}
}

func TestRights(t *testing.T) {
	c := newClient(t, config)
	must(t, client.IgnoreAlreadyExists(c.Create(t.Context(), &corev1.Namespace{Name: "crawling"})))
	for _, s := range []struct {
		dir      string
		grants   [][]permission
		withheld [][]permission
	}{
		{"default", [][]permission{granted()}, [][]permission{
			refused(), forPods("crawling"), inNamespace(system, "get pods x", "create pods", "delete pods x", "get secrets x", "update secrets x"),
		}},
		{"samples/overlay", [][]permission{granted(), forPods("crawling")}, [][]permission{refused()}},
		{"samples/overlay-gcp", [][]permission{granted()}, [][]permission{refused(), forPods("crawling"), inNamespace(system, "get secrets gcp-credentials")}},
		// Hypervisors need no permissions in the cluster, because the Secret is mounted and not
		// read through the API.
		{"samples/overlay-kvm", [][]permission{granted()}, [][]permission{refused(), forPods("crawling"), inNamespace(system, "get secrets kvm-ssh")}},
		{"samples/overlay-one-namespace", [][]permission{granted(), forPods(podsOnly)}, [][]permission{refused(), forPods("crawling"), inNamespace("", "create pods", "update secrets x")}},
	} {
		t.Run(s.dir, func(t *testing.T) {
			install(t, c, s.dir)
			check(t, c, true, slices.Concat(s.grants...))
			check(t, c, false, slices.Concat(s.withheld...))
		})
	}
}
