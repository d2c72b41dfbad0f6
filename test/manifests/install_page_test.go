package manifests

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/controlplane"
)

// TestTheWaysOfThePage follows each installation method in the installation guide, from an empty
// cluster to the uninstallation.
func TestTheWaysOfThePage(t *testing.T) {
	for _, method := range []string{"With Helm", "With kustomize"} {
		t.Run(method, func(t *testing.T) {
			env, err := controlplane.New(t.Context())
			must(t, err)
			env.CRDDirectoryPaths = nil
			cfg, err := env.Start()
			must(t, err)
			t.Cleanup(func() { must(t, env.Stop()) })
			c := newClient(t, cfg)
			finalize(t, c)
			defer controlplane.HurryDefinitions(t.Context(), c)()

			all := commands(t, method)
			end := slices.IndexFunc(all, func(c string) bool { return strings.HasPrefix(c, "kubectl delete proxypools ") })
			if end < 0 {
				t.Fatalf("nothing is removed by %q", all)
			}

			r := newReader(t, kubeconfigFor(t, cfg))
			r.follow(all[:end])

			d := &appsv1.Deployment{}
			must(t, c.Get(t.Context(), client.ObjectKey{Namespace: system, Name: name}, d))
			token := &corev1.Secret{}
			must(t, c.Get(t.Context(), client.ObjectKey{Namespace: system, Name: tokenSecret}, token))
			if len(token.Data["token"]) < 16 {
				t.Error("no token")
			}
			proxies := &metav1.PartialObjectMetadataList{APIVersion: "crawl.example.com/v1alpha1", Kind: "ProxyList"}
			must(t, c.List(t.Context(), proxies))
			if len(proxies.Items) != 1 {
				t.Errorf("%d Proxies", len(proxies.Items))
			}
			// The NetworkPolicy must be in the namespace of the Pods, or it would protect nothing.
			must(t, c.Get(t.Context(), client.ObjectKey{Namespace: "egress-proxies-pods", Name: "sample-kubernetes-egress"}, &networkingv1.NetworkPolicy{}))
			ns := &corev1.Namespace{}
			must(t, c.Get(t.Context(), client.ObjectKey{Name: system}, ns))
			if ns.Labels["pod-security.kubernetes.io/enforce"] != "restricted" {
				t.Errorf("the namespace is labelled %v", ns.Labels)
			}

			// This also runs if a command times out, and shows what it was waiting for.
			defer wantNothingLeft(t, c)
			r.follow(all[end:])
		})
	}
	t.Run("the rest", func(t *testing.T) {
		c := newClient(t, config)
		install(t, c, "default")
		var all []string
		for _, heading := range []string{"Provider credentials", "Gateway", "Inspection", "Per-crawler tokens", "HTTPS", "Network policy", "Migrate from kustomize to Helm"} {
			all = append(all, commands(t, heading)...)
		}

		for _, ns := range []string{"crawling", "monitoring"} {
			must(t, client.IgnoreAlreadyExists(c.Create(t.Context(), &corev1.Namespace{Name: ns})))
		}
		for _, secret := range []string{sshSecret, gatewayName, caSecret, gatewayAPISecret, "gcp-credentials", "egress-proxies-tokens", "egress-proxies-discovery-tls"} {
			s := &corev1.Secret{Namespace: system, Name: secret}
			t.Cleanup(func() { _ = c.Delete(context.WithoutCancel(t.Context()), s) })
		}

		newReader(t, adminKubeconfig(t)).follow(all)
		mustHelm(t, "uninstall", "egress-proxies-crds")
	})

	both := slices.Concat(commands(t, "With Helm"), commands(t, "With kustomize"), commands(t, "Check the installation"))
	for _, n := range needNodes {
		if !slices.ContainsFunc(both, func(c string) bool { return strings.Contains(c, n) }) {
			t.Errorf("no command has %q any more", n)
		}
	}
}

// finalize removes the finalizers of deleted namespaces, as the controller manager would.
func finalize(t *testing.T, c client.Client) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan struct{})
	t.Cleanup(func() { cancel(); <-ended })
	go func() {
		defer close(ended)
		for tick := time.NewTicker(100 * time.Millisecond); ; {
			select {
			case <-ctx.Done():
				tick.Stop()
				return
			case <-tick.C:
			}

			var list corev1.NamespaceList
			if c.List(ctx, &list) != nil {
				continue
			}
			for i := range list.Items {
				if ns := &list.Items[i]; ns.DeletionTimestamp != nil {
					ns.Spec.Finalizers = nil
					_ = c.SubResource("finalize").Update(ctx, ns)
				}
			}
		}
	}()
}

// wantNothingLeft fails the test if any of the project's cluster-scoped objects is left.
func wantNothingLeft(t *testing.T, c client.Client) {
	t.Helper()
	for _, kind := range []string{
		"apiextensions.k8s.io/v1 CustomResourceDefinition", "v1 Namespace", rbacv1.SchemeGroupVersion.String() + " ClusterRole", rbacv1.SchemeGroupVersion.String() + " ClusterRoleBinding",
	} {
		version, kind, _ := strings.Cut(kind, " ")
		list := &metav1.PartialObjectMetadataList{APIVersion: version, Kind: kind + "List"}
		must(t, c.List(t.Context(), list))
		for _, o := range list.Items {
			if strings.Contains(o.Name, "egress") || strings.Contains(o.Name, "crawl.example.com") {
				t.Errorf("left is %s %s", kind, o.Name)
			}
		}
	}
}
