//go:build linux

package cli

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	kube "sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/server"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// serveStalledPool starts an API whose operator has a stalled pool, and reports those writes.
func serveStalledPool(t *testing.T, writes ...client.RejectedWrite) {
	stalled := v1alpha1.ProxyPool{Namespace: "default", Name: "eu"}
	stalled.Status.Conditions = []metav1.Condition{{
		Type: v1alpha1.ConditionReady, Status: metav1.ConditionFalse, Reason: "Broken",
		Message: `proxies "eu-1" is forbidden: no finalizers`,
	}}

	serveReport(t, gatewayapi.Report{}, func(o *server.Options) {
		o.Tokens = onlyAlice{}
		o.Cluster = &server.Cluster{
			Pools:          func(context.Context) []v1alpha1.ProxyPool { return []v1alpha1.ProxyPool{stalled} },
			Providers:      func() []v1alpha1.ProviderHealth { return nil },
			RejectedWrites: func() []client.RejectedWrite { return writes },
		}
	})
}

func TestStatus_ChecksPoolsWithoutAccessToKubernetes(t *testing.T) {
	forbidden := interceptor.NewClient(fakeCluster(t).(kube.WithWatch), interceptor.Funcs{
		List: func(context.Context, kube.WithWatch, kube.ObjectList, ...kube.ListOption) error {
			return apierrors.NewForbidden(schema.GroupResource{Resource: "proxypools"}, "", errors.New("no role"))
		},
	})
	serveStalledPool(t)

	const want = `(?s)\neu +0/0 .*Needs attention:\n  pool eu: .* no finalizers\n$`
	runSteps(t, forbidden, []step{
		{"status --check", 1, want},
		{"status --check --context crawl", 1, want},
		{"status --check --namespace other", 0, ``},
		{"top", 0, `pool eu: .* no finalizers`},
	})
}

func TestStatus_NamesARejectedWriteThatNoPoolExplains(t *testing.T) {
	rejected := func(name, reason string) client.RejectedWrite {
		return client.RejectedWrite{
			Kind: "Proxy", Namespace: "default", Name: name, Since: time.Now(),
			Error: fmt.Sprintf("proxies %q is forbidden: %s", name, reason),
		}
	}
	isolate(t)
	serveStalledPool(t, rejected("eu-2", "no finalizers"), rejected("b", "frozen\x1b[2J"), rejected("c", "frozen"))
	runSteps(t, nil, []step{
		{"status --check", 1, `attention:\n  pool eu: .*\n  Kubernetes rejects .* the Proxy b since .*: frozen \[2J\n$`},
	})

	// Alice is no observer.
	t.Setenv("DISCOVERY_TOKEN", alicesToken)
	runSteps(t, nil, []step{
		{"status --check", 1, `attention:\n  pool eu: Broken\n  Kubernetes rejects .*log has the reason\n$`},
	})
}
