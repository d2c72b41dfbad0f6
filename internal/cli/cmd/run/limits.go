package run

import (
	"context"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/runapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/embedded"
)

// budgetPoll is short, because a crawler uses up its URLs on the gateway's refusals until it is stopped.
const budgetPoll = 50 * time.Millisecond

func (o *Options) checkRateFlags() error {
	for _, name := range []string{"rate", "rate-per-exit"} {
		if o.given(name) && !o.route.Inspected() {
			return exit.Usagef("--%s needs --inspect or --mirror, because the gateway cannot count the requests inside a tunnel", name)
		}
	}
	return nil
}

// announceBudget says whether --budget was taken for a cost or a volume.
func (o *Options) announceBudget() {
	if o.inputs.Limits.HasBudget() && !o.quiet && !o.printsDocument() {
		fmt.Fprintln(o.Notes, "epx: the run stops at", o.describeBudget())
	}
}

// describeBudget says whether --budget is a cost or a volume.
func (o *Options) describeBudget() string {
	limit := &o.inputs.Limits.Budget
	if limit.MaxCost != "" {
		return "a cost of " + string(limit.MaxCost)
	}
	return "a volume of " + string(limit.MaxBytes) + "B"
}

// spentByProbes returns the error for a run whose first health checks have spent --budget.
func (o *Options) spentByProbes() error {
	return exit.WithCode(exit.BudgetSpent, fmt.Errorf(
		"the health checks have spent all of --budget, %s, so the command was not started, and the summary counts no cost or bytes",
		o.describeBudget()))
}

// enforceBudget stops the command once --budget is spent. It does so until stop is called, whatever
// becomes of ctx. The gateway stops the traffic by itself.
func (o *Options) enforceBudget(ctx context.Context, instance *embedded.Instance, w *watch) (stop func()) {
	if !o.inputs.Limits.HasBudget() {
		return func() {}
	}

	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	var running sync.WaitGroup
	running.Go(func() {
		for tick := time.Tick(budgetPoll); !instance.HasSpentRunBudget(); {
			select {
			case <-ctx.Done():
				return
			case <-tick:
			}
		}

		fmt.Fprintln(o.Notes, "epx: stopping the command, because --budget is spent")
		w.stopCommand(ctx, func() {})
	})

	return func() {
		cancel()
		running.Wait()
	}
}

// describeBudgetRefusals names each Budget that has refused requests, with the time of its refill.
func describeBudgetRefusals(notes io.Writer, refusals []runapi.BudgetRefusal) {
	for _, r := range refusals {
		fmt.Fprintf(notes, "epx: %s refused, because %s\n",
			output.Counted(int(r.Requests), "request was", "requests were"), output.Printable(r.Reason, ""))
	}
}
