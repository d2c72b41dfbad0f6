package run

import (
	"os"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/run/summary"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/runapi"
)

func TestStopCommand_SendsOneSIGTERMAndKillsACommandThatIgnoresIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, began := newWatch(), time.Now()
		go w.stopCommand(t.Context(), func() {})
		if s := <-w.orders; s != syscall.SIGTERM {
			t.Errorf("the first signal is %v", s)
		}

		// --give-up-after takes the refusals of a spent budget for a hopeless crawl.
		<-time.After(time.Minute)
		go w.giveUp(t.Context())
		if s := <-w.orders; s != os.Kill || time.Since(began) != runapi.StoppingTime || w.gaveUp.Load() {
			t.Errorf("the second signal is %v after %s, and gaveUp is %t", s, time.Since(began), w.gaveUp.Load())
		}
	})
}

func TestJudge_OnlyGivingUpComesBeforeASpentBudget(t *testing.T) {
	for gaveUp, want := range map[bool]struct {
		outcome summary.Outcome
		code    int
	}{
		true:  {summary.GaveUp, exit.GaveUp},
		false: {summary.BudgetSpent, exit.BudgetSpent},
	} {
		// The run has also got a signal, its command has failed, and it has too few pages.
		o, w, d := &Options{}, newWatch(), summary.NewDocument(time.Now(), true)
		_ = o.unattended.minPages.Set("1")
		w.budgetSpent = true
		w.gaveUp.Store(gaveUp)
		w.signaled.Store(new(time.Now()))

		o.judge(t.Context(), &strings.Builder{}, d, w, exit.Silent(3))
		if d.Outcome != want.outcome || d.ExitCode != want.code || *d.CommandExitCode != 3 {
			t.Errorf("got %s and %d, want %+v", d.Outcome, d.ExitCode, want)
		}
	}
}
