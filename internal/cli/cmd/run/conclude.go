package run

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/run/summary"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
)

// conclude judges a run whose command has ended with commandErr, and prints the notes for people.
func (o *Options) conclude(
	ctx context.Context, notes *strings.Builder, d *summary.Document, w *watch, from source, commandErr error,
) {
	state := from.scope.State()
	d.Counts.Rejections = state.Rejections
	d.Counts.VendorErrors = state.VendorErrors.Count
	describeVendorErrors(notes, state.VendorErrors)
	describeBudgetRefusals(notes, state.BudgetRefusals)
	turnedAway := w.monitor.TurnedAway()
	w.losses.AddUnlisted(turnedAway.AtLogin + turnedAway.Unserved + turnedAway.BadHeads)
	d.Lost = w.losses.Report()
	if o.isUnattended() {
		for _, line := range o.describeLosses(&d.Lost, turnedAway, w.losses.UnknownPages()) {
			fmt.Fprintln(notes, "epx:", output.Printable(line, ""))
		}
		o.adviseOnUnauthorized(context.WithoutCancel(ctx), notes, d.Lost.URLs, from)
	}
	o.adviseOnRedirected(notes, d.Lost.URLs)
	o.adviseOnPosts(notes, w.losses.RejectedPosts(), from.advice)
	adviseOnUploads(notes, w.losses.UploadHosts())

	o.judge(ctx, notes, d, w, commandErr)
	d.AddMessages(notes.String())
	if !o.printsDocument() {
		fmt.Fprint(o.Notes, notes.String())
	}
}

// judge completes the summary of a run whose command has ended with commandErr, and says why the
// exit code is not the command's.
func (o *Options) judge(ctx context.Context, notes io.Writer, d *summary.Document, w *watch, commandErr error) {
	if commandErr != nil {
		d.ExitCode, _ = exit.Explain(ctx, commandErr)
	}
	d.CommandExitCode = new(d.ExitCode)

	d.Counts.Pages = w.losses.Pages()
	d.Counts.ClientErrors = w.losses.ClientErrors()
	d.Counts.Redirects = w.losses.Redirects()

	got := w.losses.Yield()
	if d.Job.Name != "" {
		d.Job.CountedPages = got.Pages
	}
	o.job.compare(notes, d)
	shortfall, reason := o.shortfall(d, got)
	switch {
	case w.gaveUp.Load():
		d.Outcome = summary.GaveUp
	case w.budgetSpent:
		d.Outcome = summary.BudgetSpent
	case w.interruption != 0:
		d.Outcome = summary.Interrupted
	case d.ExitCode != 0:
		d.Outcome = summary.Failed
	default:
		d.Outcome = cmp.Or(shortfall, summary.Succeeded)
	}
	if d.Outcome == summary.Interrupted && o.isUnattended() { // A crawler that shuts down cleanly exits with 0.
		fmt.Fprintln(notes, "epx: the run was interrupted by a signal, so the crawl may be incomplete")
	}
	switch {
	case d.Outcome == summary.GaveUp && w.revoked.Load():
		d.ExitCode = exit.GaveUp
		fmt.Fprintln(notes, "epx: --give-up-after has ended the run, because the gateway rejects its credentials")
	case d.Outcome == summary.GaveUp:
		d.ExitCode = exit.GaveUp
		fmt.Fprintln(notes, "epx: the command was stopped by --give-up-after, so the crawl is incomplete")
	case d.Outcome == summary.BudgetSpent:
		d.ExitCode = exit.BudgetSpent
		fmt.Fprintf(notes, "epx: the run has reached its --budget, %s, so the crawl may be incomplete\n", o.describeBudget())
	case d.Outcome == summary.Interrupted && (o.given("max-lost") || o.given("min-pages")):
		d.ExitCode = exit.BySignal + int(w.interruption)
	case d.ExitCode == 0 && shortfall != "":
		d.ExitCode = exit.TooManyLost
		fmt.Fprintln(notes, "epx: the run has failed, because", reason)
	}
}

// publish writes and prints the summary for scripts, and returns the error with which epx ends.
// failure is nil unless the command could not be started.
func (o *Options) publish(ctx context.Context, d *summary.Document, failure error) error {
	note := func(message string) {
		d.AddMessages(message)
		// The gateway has reported a failing --via proxy while the run waited for its proxies.
		isRepeated := o.lastNotice.Load() == "epx: "+message
		if !o.printsDocument() && !isRepeated {
			fmt.Fprintln(o.Notes, "epx:", message)
		}
	}

	d.EndedAt = time.Now().UTC()
	if failure != nil {
		var message string
		d.ExitCode, message = exit.Explain(ctx, failure)
		note(message)
	}

	lasting := context.WithoutCancel(ctx)
	o.job.saveMemory(lasting, d)
	if o.unattended.summaryFile != "" {
		if err := d.WriteFile(o.unattended.summaryFile); err != nil {
			d.ExitCode = cmp.Or(d.ExitCode, exit.Failed)
			_, message := exit.Explain(ctx, err)
			note("could not write the summary: " + message)
		}
	}

	o.job.end(d)
	if err := o.notifyTrouble(lasting, d); err != nil {
		note("warning: could not post to --notify-url: " + err.Error())
	}

	// Standard output is the command's. An error of standard error cannot be reported.
	switch o.Format {
	case output.Text:
	case output.JSON:
		fmt.Fprintln(o.Notes) // The command may have left a line unfinished, as a progress bar does.
		_ = d.Encode(o.Notes)
	default:
		_ = output.Streams{Out: o.Notes, Format: o.Format}.Print(d, nil)
	}

	if d.ExitCode == 0 {
		return nil
	}
	return exit.Silent(d.ExitCode)
}
