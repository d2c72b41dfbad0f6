package health

import (
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/fleet"
)

func TestAnotherSymptomIsReportedOnce(t *testing.T) {
	unanswered := Result{Reason: v1alpha1.ReasonTimeout, Message: timedOut(stageDial).message, Symptom: fleet.SymptomNoAnswer}
	hanging := Result{Reason: v1alpha1.ReasonTimeout, Message: timedOut(stageConnect).message, Symptom: fleet.SymptomOther}
	j := seededJudge(fleet.Verdict{Health: fleet.Unhealthy, Reason: unanswered.Reason, Message: unanswered.Message + "; likely cause: a firewall"})
	by, at := rules{successThreshold: 1, failureThreshold: 3, minReport: time.Minute}, time.Unix(0, 0)
	for _, step := range []struct {
		what   string
		result Result
		report bool
	}{
		{"the failure from before a restart", unanswered, false},
		{"another symptom with the same reason", hanging, true},
		{"that symptom again", hanging, false},
		{"the first symptom again", unanswered, true},
	} {
		at = at.Add(time.Hour)
		if got := j.observe(step.result, at, by); got != step.report || got && j.verdict.Symptom != step.result.Symptom {
			t.Errorf("%s: reported is %t, and the verdict is %+v", step.what, got, j.verdict)
		}
	}
}
