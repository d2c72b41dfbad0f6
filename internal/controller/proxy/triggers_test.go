package proxy_test

import (
	"slices"
	"testing"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/controller/priorityqueue"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/egress-proxies/egress-proxies-operator/internal/controller/proxy"
)

func TestRoutineUpdatesWaitBehindChanges(t *testing.T) {
	t.Parallel()
	queue, triggers := priorityqueue.New[reconcile.Request](""), proxy.NewTriggers()
	defer queue.ShutDown()

	triggers.WakeLast(types.NamespacedName{Name: "before the start"})
	must(t, triggers.Start(t.Context(), queue))
	triggers.WakeLast(types.NamespacedName{Name: "routine"})
	triggers.WakeLast(types.NamespacedName{Name: "routine, then changed"})
	triggers.Wake(types.NamespacedName{Name: "changed, then routine"})
	triggers.WakeLast(types.NamespacedName{Name: "changed, then routine"})
	triggers.Wake(types.NamespacedName{Name: "routine, then changed"})

	var got []string
	for range queue.Len() {
		req, _ := queue.Get()
		got = append(got, req.Name)
	}

	if want := []string{
		"before the start", "changed, then routine", "routine, then changed", "routine",
	}; !slices.Equal(got, want) {
		t.Errorf("the order is %q, want %q", got, want)
	}
}
