//go:build linux

package main

import (
	"errors"
	"path/filepath"
	"testing"

	registrationv1 "k8s.io/api/admissionregistration/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/admissionpolicy"
)

func TestStatus_ChecksCurrentRejectionsAndPoolsThroughTheAPI(t *testing.T) {
	t.Parallel()
	u := startDemo(t)
	vars := u.variables()
	remote := newUser(t).in(t, "EGRESS_API="+vars["EGRESS_API"], "DISCOVERY_TOKEN="+vars["DISCOVERY_TOKEN"],
		"KUBECONFIG="+filepath.Join(u.dir, "kubeconfig"))

	scheme := runtime.NewScheme()
	if err := errors.Join(clientgoscheme.AddToScheme(scheme), v1alpha1.AddToScheme(scheme)); err != nil {
		t.Fatal(err)
	}
	cluster, err := kube.New(u.kubeConfig(), kube.Options{Scheme: scheme})
	if err != nil {
		t.Fatal(err)
	}
	named := metav1.ObjectMeta{Namespace: "default", Name: "eu"}

	// Check a rejected write that is cured.
	allow := admissionpolicy.Deny(t, cluster, "default", registrationv1.Update, "proxies/status")
	proxy := &v1alpha1.Proxy{ObjectMeta: named, Spec: v1alpha1.ProxySpec{Provider: "local"}}
	proxy.Spec.HealthCheck = &v1alpha1.HealthCheck{URL: u.origin}
	if err := cluster.Create(t.Context(), proxy); err != nil {
		t.Fatal(err)
	}
	u.awaitText(true, admissionpolicy.Message, "status")
	u.expect(1, admissionpolicy.Message, "status", "--check")

	allow()
	u.awaitText(false, admissionpolicy.Message, "status")

	// Check a failing pool.
	pool := &v1alpha1.ProxyPool{ObjectMeta: named}
	pool.Spec.Replicas = new(int32(1))
	pool.Spec.Template.Spec.Provider = "mistyped"
	pool.Spec.Template.Spec.HealthCheck = &v1alpha1.HealthCheck{URL: u.origin}
	if err := cluster.Create(t.Context(), pool); err != nil {
		t.Fatal(err)
	}

	remote.awaitText(true, "  pool eu: ", "status")
	remote.expect(1, "provider mistyped is not in the providers file", "status", "--check")
}
