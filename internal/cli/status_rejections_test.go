//go:build linux

package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	kube "sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

func TestStatus_NamesTheLatestRejectedWrite(t *testing.T) {
	now := time.Now()
	rejected := func(proxy, reason string, age time.Duration) corev1.Event {
		return corev1.Event{
			InvolvedObject: corev1.ObjectReference{Kind: "Proxy", Namespace: "default", Name: proxy},
			Message:        fmt.Sprintf("writing the status: proxies %q is forbidden: %s", proxy, reason),
			EventTime:      metav1.NewMicroTime(now.Add(-age)),
		}
	}
	repeated := rejected("b", "frozen\x1b[2J", 5*time.Hour)
	repeated.Series = &corev1.EventSeries{LastObservedTime: metav1.NewMicroTime(now.Add(-31 * time.Minute))}

	// The fake has no field selectors, so the interceptor serves the Events.
	var events []corev1.Event
	var listErr error
	cluster := clusterWithStalledPool(t)
	v := views{t, interceptor.NewClient(cluster, interceptor.Funcs{
		List: func(ctx context.Context, c kube.WithWatch, into kube.ObjectList, options ...kube.ListOption) error {
			list, ok := into.(*corev1.EventList)
			if !ok {
				return c.List(ctx, into, options...)
			}
			o := new(kube.ListOptions).ApplyOptions(options).AsListOptions()
			if o.Limit == 0 || !strings.Contains(o.FieldSelector, "reason=WriteRejected") {
				t.Errorf("the Events are listed with %+v", o)
			}
			list.Items = events
			return listErr
		},
	})}

	pool := &v1alpha1.ProxyPool{ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: "us"}}
	pool.Status.Conditions = []metav1.Condition{{
		Type: v1alpha1.ConditionReady, Status: metav1.ConditionFalse, Reason: v1alpha1.PoolReasonMembersFailing,
		Message: `member us-1 is not Ready: adding the finalizer: proxies "us-1" is forbidden: no finalizers`,
	}}
	if err := cluster.Create(t.Context(), pool); err != nil {
		t.Fatal(err)
	}

	for name, c := range map[string]struct {
		events []corev1.Event
		err    error
		want   string
	}{
		"several objects": {
			events: []corev1.Event{rejected("a", "frozen", 33*time.Minute), repeated, rejected("c", "frozen", 32*time.Minute)},
			want: now.Add(-31*time.Minute).Format(time.DateTime) +
				`, for the Proxy b: writing the status: proxies "b" is forbidden: frozen [2J`,
		},
		"an old rejection":           {events: []corev1.Event{rejected("a", "frozen", 36*time.Minute)}},
		"a reason that a pool gives": {events: []corev1.Event{rejected("us-2", "no finalizers", 0)}},
		"no permission":              {err: apierrors.NewForbidden(corev1.Resource("events"), "", errors.New("no role"))},
	} {
		events, listErr = c.events, c.err
		out, _ := v.run("status --context crawl")
		_, list, _ := strings.Cut(out, "\nNeeds attention:\n")

		items := 2 // Each pool has one.
		if c.want != "" {
			items++
		}
		if strings.Count(list, "\n") != items || !strings.Contains(list, c.want) {
			t.Errorf("with %s, want %d items and %q:\n%s", name, items, c.want, out)
		}
	}
}
