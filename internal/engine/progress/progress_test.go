package progress

import (
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

func TestStalledUnlessCured_WaitsNoLongerAfterTheClockIsSetBack(t *testing.T) {
	var conditions []metav1.Condition
	stateAt := func(now time.Time) string {
		StalledUnlessCured(&metav1.Condition{Reason: "Conflict"}, conditions, 1, now).Set(&conditions, 1, now)
		return conditions[0].Type
	}

	now := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	stateAt(now.Add(3 * time.Hour))
	if got := stateAt(now); got != v1alpha1.ConditionReconciling {
		t.Errorf("after the correction, the object is %s", got)
	}
	if got := stateAt(now.Add(Patience)); got != v1alpha1.ConditionStalled {
		t.Errorf("%s later, the object is %s", Patience, got)
	}
}
