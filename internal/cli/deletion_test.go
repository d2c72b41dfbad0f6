package cli

import (
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	kube "sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
)

func TestDelete(t *testing.T) {
	runSteps(t, fakeCluster(t), []step{
		{"create pool de --no-wait", 0, `Created`},
		{"delete pool de typo", exit.NotFound, `there is no pool typo`},
		{"delete pool de", 0, `Deleted the pool de`},
		{"create pool de --dry-run", 0, `kind: Secret`}, // The pool's Secret is gone too.
		{"create vendor acme --endpoint 127.0.0.1:7777 --no-auth --no-wait --budget 5G/day", 0, `Created`},
		{"delete vendor acme", 0, `the deleted budget acme had spent 0 of 5G/day.*\nDeleted the vendor acme`},
		{"delete proxy acme", exit.NotFound, `there is no proxy acme`},
		{"delete budget acme", exit.NotFound, `there is no budget acme`},
		{"create site shop.example --no-wait", 0, `Created the site shop.example`},
		{"delete site shop.example --no-wait", 0, `Started to delete the site shop.example`},
	})
}

func TestDelete_SaysWhichWriteIsRejected(t *testing.T) {
	held := func(name string) metav1.ObjectMeta {
		return metav1.ObjectMeta{Namespace: "default", Name: name, Finalizers: []string{"example.com/held"}}
	}
	failing := func(kind, reason, message string) []metav1.Condition {
		return []metav1.Condition{{Type: kind, Status: metav1.ConditionFalse, Reason: reason, Message: message}}
	}
	proxy := func(name string) *v1alpha1.Proxy {
		p := &v1alpha1.Proxy{ObjectMeta: held(name)}
		p.Status.Instance = &v1alpha1.InstanceRecord{Ran: true}
		p.Status.Conditions = failing(v1alpha1.ConditionProvisioned, v1alpha1.ReasonWriteRejected,
			"removing the finalizer: denied")
		return p
	}
	pool := func(name, reason, message string) *v1alpha1.ProxyPool {
		p := &v1alpha1.ProxyPool{ObjectMeta: held(name)}
		p.Status.Conditions = failing(v1alpha1.ConditionReady, reason, message)
		return p
	}
	skipped := proxy("skipped")
	skipped.Annotations = map[string]string{v1alpha1.AnnotationSkipCleanup: v1alpha1.LabelValueTrue}

	cluster := fake.NewClientBuilder().WithScheme(fakeCluster(t).Scheme()).
		WithIndex(&v1alpha1.Proxy{}, "metadata.name", func(o kube.Object) []string { return []string{o.GetName()} }).
		WithObjects(proxy("d"), skipped,
			pool("q", v1alpha1.PoolReasonMemberRejected, "deleting member q-1: denied"),
			pool("r", v1alpha1.ReasonWriteRejected, "writing the finalizer: denied"),
			pool("s", v1alpha1.PoolReasonMembersFailing, "a fault from before the deletion"),
		).Build()
	runSteps(t, cluster, []step{
		{"delete proxy d --timeout 1ns", exit.Failed, `removing the finalizer: denied\)\n.* has 0 running instances`},
		{"delete proxy skipped --timeout 1ns", exit.Failed, `has 1 running instance`},
		{"delete pool q --timeout 1ns", exit.Failed, `MemberRejected: deleting member q-1: denied`},
		{"delete pool r --timeout 1ns", exit.Failed, `WriteRejected: writing the finalizer: denied`},
		{"delete pool s --timeout 1ns", exit.Failed, `waiting for the operator`},
	})
}
