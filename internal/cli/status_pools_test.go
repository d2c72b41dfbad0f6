//go:build linux

package cli

import (
	"context"
	"errors"
	"strings"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	kube "sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/server"
)

// clusterWithStalledPool starts an API, and returns the Kubernetes API of its cluster.
func clusterWithStalledPool(t *testing.T) kube.WithWatch {
	cluster := fakeCluster(t)
	serveReport(t, gatewayapi.Report{})

	stalled := &v1alpha1.ProxyPool{ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: "eu"}}
	stalled.Status.Conditions = []metav1.Condition{
		{Type: v1alpha1.ConditionReady, Status: metav1.ConditionFalse, Reason: "Broken", Message: "the cause"},
		{Type: v1alpha1.ConditionStalled, Status: metav1.ConditionTrue, Reason: "Broken", Message: "the cause"},
	}
	if err := cluster.Create(t.Context(), stalled); err != nil {
		t.Fatal(err)
	}
	return cluster.(kube.WithWatch)
}

func (v views) run(line string) (out string, code int) {
	var printed strings.Builder
	code = execute(v.Context(), v.factory(line, &printed))
	return printed.String(), code
}

func TestStatus_SaysThatItHasNotCheckedThePoolsOfAnUnknownCluster(t *testing.T) {
	v := views{t, clusterWithStalledPool(t)}

	const reason = "the operator's cluster is unknown; pass --context or --kubeconfig"
	out, code := v.run("status --check")
	if code != 0 || !strings.Contains(out, "\nPools       not checked: "+reason+"\n") ||
		strings.Contains(out, "Needs attention") {
		t.Errorf("epx status --check exits with %d:\n%s", code, out)
	}
	if out, _ := v.run("status -o json"); !strings.Contains(out, `"poolsNotChecked": "`+reason) {
		t.Errorf("the JSON lacks the reason:\n%s", out)
	}
	if items, _ := v.console(); len(items) > 0 {
		t.Errorf("the console lists %q", items)
	}

	out, code = v.run("status --check --context crawl")
	if code != 1 || !strings.Contains(out, "pool eu: the cause") || strings.Contains(out, "not checked") {
		t.Errorf("with --context, epx status --check exits with %d:\n%s", code, out)
	}
}

func TestStatus_SaysThatItHasNotCheckedPoolsThatTheUserMayNotList(t *testing.T) {
	v := views{t, interceptor.NewClient(clusterWithStalledPool(t), interceptor.Funcs{
		List: func(context.Context, kube.WithWatch, kube.ObjectList, ...kube.ListOption) error {
			return apierrors.NewForbidden(schema.GroupResource{Resource: "proxypools"}, "", errors.New("no role"))
		},
	})}

	out, code := v.run("status --check --context crawl")
	if code != 0 || !strings.Contains(out, "\nPools       not checked: proxypools is forbidden: no role\n") {
		t.Errorf("epx status --check exits with %d:\n%s", code, out)
	}
}

func TestStatus_DoesNotMentionPoolsIfTheInstallationCannotHaveAny(t *testing.T) {
	serveReport(t, gatewayapi.Report{}, func(o *server.Options) { o.WithoutPools = true })

	if out, notes, code := epx("status --check"); code != 0 || strings.Contains(out, "Pools") {
		t.Errorf("epx status --check exits with %d:\n%s%s", code, out, notes)
	}
}
