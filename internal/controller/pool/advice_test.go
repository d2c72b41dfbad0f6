package pool

import (
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

func TestABrokenSecretIsReportedWhileAllMembersServe(t *testing.T) {
	t.Parallel()
	w := started(t, `replicas: 2`)
	members := w.names(isReady)
	for _, step := range []struct{ reason, message, want string }{
		{v1alpha1.ReasonUpdateBlocked, `AuthError: Secret "de-tls" does not exist`, v1alpha1.PoolReasonMembersFailing},
		{v1alpha1.ReasonUpdateBlocked, "the replacement is queued", v1alpha1.PoolReasonNotBlocked},
		{v1alpha1.ReasonUpdateBlocked, `CloudInitError: Secret "init" has no value`, v1alpha1.PoolReasonMembersFailing},
		{v1alpha1.ReasonCreated, "the instance is running", v1alpha1.PoolReasonNotBlocked},
	} {
		w.change(members[0], func(p *v1alpha1.Proxy) {
			c := meta.FindStatusCondition(p.Status.Conditions, v1alpha1.ConditionProvisioned)
			c.Reason, c.Message = step.reason, step.message
		})

		w.step(0)
		c := w.condition(v1alpha1.ConditionRotationBlocked)
		blocked := step.want != v1alpha1.PoolReasonNotBlocked
		if c.Reason != step.want || (c.Status == "True") != blocked ||
			strings.Contains(c.Message, step.message) != blocked {
			t.Errorf("a member says %q, and the pool %+v", step.message, c)
		}
		want(t, "Ready", w.condition(v1alpha1.ConditionReady).Reason, v1alpha1.ReasonReady)
		want(t, "members", w.names(isLive), members)
	}
}

func TestAPoolAtAQuotaSaysWhatToDo(t *testing.T) {
	t.Parallel()
	w := newWorld(t, `replicas: 3`)
	w.quota[""] = 2
	w.run(2 * time.Minute)

	got := w.condition(v1alpha1.ConditionReady).Message
	for _, advice := range []string{"raise the cloud's quota", "epx scale pool", "--machine-type"} {
		if !strings.Contains(got, advice) {
			t.Errorf("the message %q lacks %q", got, advice)
		}
	}
}

func TestAPoolWithoutAFreeAddressGetsNoAdviceAboutClouds(t *testing.T) {
	t.Parallel()
	w := newWorld(t, `replicas: 2`)
	w.quota[""] = 1
	w.detail = ": " + provider.NoFreeAddress
	w.run(2 * time.Minute)
	got := w.condition(v1alpha1.ConditionReady).Message
	if !strings.Contains(got, "give the host more addresses") ||
		strings.Contains(got, "cloud") || strings.Contains(got, "machineType") {
		t.Errorf("the message is %q", got)
	}
}
