package gateway

import (
	"context"
	"time"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/send"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/ownership"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/limits/accounting"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/limits/pacing"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/reporting/distrust"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/reporting/operatorclient"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/reporting/runs"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/reporting/silence"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/stages/affinity"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/stages/pagewatch"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
)

const (
	reportInterval = 500 * time.Millisecond
	// leastReportGap bounds the further reports that ending runs can cause.
	leastReportGap = 50 * time.Millisecond
	sweepInterval  = 5 * time.Minute
)

// reporter collects data from the parts of the gateway, reports it to the operator, and passes the
// operator's response back to those parts. It is used by only one goroutine.
type reporter struct {
	operator *operatorclient.Client
	exits    *exits.Manager
	pacing   *pacing.Queue
	pages    *pagewatch.Stage
	affinity *affinity.Stage
	history  *ownership.History
	sender   *send.Sender
	usage    *accounting.Usage
	budgets  *accounting.Budgets
	runs     *runs.Registry
	distrust *distrust.Table
	silence  *silence.Table
	// due is signalled to send a report at once, without waiting for the next interval.
	due timing.Signal
	// requests is Options.ReportRequests.
	requests <-chan chan struct{}
	clock    clock.WithTicker
	// swept is when sweep last made the parts of the gateway drop their outdated records.
	swept time.Time
}

func (r *reporter) run(ctx context.Context) {
	ticker := r.clock.NewTicker(reportInterval)
	defer ticker.Stop()

	var hurried time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C():
			r.sweep()
			r.report(ctx, exits.Regular)
		case <-r.due:
			r.report(ctx, exits.Prompt)
		case <-r.runs.ReportDue():
			if r.clock.Since(hurried) >= leastReportGap {
				r.report(ctx, exits.Regular)
				hurried = r.clock.Now()
			}
		case sent := <-r.requests:
			r.report(ctx, exits.Regular)
			close(sent)
		}
	}
}

func (r *reporter) sweep() {
	if now := r.clock.Now(); now.Sub(r.swept) >= sweepInterval {
		r.swept = now
		r.exits.Sweep()
		r.pacing.Sweep()
		r.pages.Sweep()
		r.history.Sweep(now)
	}
}

func (r *reporter) report(ctx context.Context, kind exits.ReportKind) {
	sent := r.clock.Now()
	report := r.compose(kind, sent)
	if report == nil {
		return
	}

	resp, err := r.operator.Report(ctx, report)
	if err != nil { // The operator client has logged and counted the error.
		r.exits.Undelivered(report)
		r.budgets.Fund(report.Spending, nil, sent)
	} else {
		r.exits.Delivered(report, resp, sent)
		r.budgets.Fund(report.Spending, resp.Allowances, sent)
		r.usage.Confirm(report)
		r.pacing.SetReplicas(resp.Gateways)
		r.sender.SetReplicas(resp.Gateways)
		r.affinity.Delivered(resp)
		r.runs.Reported(report, sent, resp.Gateways)
	}
	r.exits.ReviewBudgets()
}

// compose builds the next report. It returns nil before the operator's first snapshot has arrived.
// It collects the usage first, so that no request is reported earlier than a ban that the request
// has caused.
func (r *reporter) compose(kind exits.ReportKind, now time.Time) *gatewayapi.Report {
	report := &gatewayapi.Report{Leaving: kind == exits.Last}
	if kind != exits.Prompt {
		r.exits.Meter()
		r.usage.Fill(report)
	}

	if !r.exits.Report(report, kind) {
		return nil
	}

	if !report.Uncounted {
		r.pacing.AddDemand(report.Unleased)
		r.pacing.AddFindings(report)
		r.pages.AddFindings(report)
		r.affinity.Report(report)
		r.distrust.AddFindings(report, now)
		r.silence.AddFindings(report, now)
	}
	report.Spending = r.budgets.Spending(kind == exits.Prompt, now)
	return report
}
