package rejection

import (
	"context"
	"testing"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/events"
	clocktesting "k8s.io/utils/clock/testing"
)

func TestRecorder_KeepsARejectionUntilThatWriteSucceedsOrIsGivenUp(t *testing.T) {
	clock := clocktesting.NewFakeClock(time.Now())
	r := NewRecorder(&events.FakeRecorder{}, clock)
	denied := apierrors.NewBadRequest("denied")

	for i, step := range []struct {
		write string
		err   error
		wait  time.Duration
		want  int
	}{
		{write: "adding the finalizer", err: denied, want: 1},
		{write: "writing the status", want: 1},
		{write: "adding the finalizer", err: context.DeadlineExceeded, want: 1},
		{write: "adding the finalizer", want: 0},
		{write: "writing the status", err: denied, wait: retryWithin, want: 1},
		{write: "writing the status", err: denied, wait: retryWithin, want: 1},
		{write: "adding the finalizer", wait: time.Second, want: 0},
	} {
		Report(r, "Proxy", &metav1.ObjectMeta{Namespace: "default", Name: "p"}, step.write, step.err)
		clock.Step(step.wait)
		if got := r.Current(); len(got) != step.want {
			t.Errorf("after step %d, want %d rejections: %+v", i, step.want, got)
		}
	}
}
