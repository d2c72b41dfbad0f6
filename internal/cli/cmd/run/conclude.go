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
	describeBudgetRefusals(notes, from.scope.State().BudgetRefusals)
	turnedAway := w.monitor.TurnedAway()
	w.losses.AddUnlisted(turnedAway.AtLogin + turnedAway.Unserved)
	d.Lost = w.losses.Report()
	if o.isJob() {
		for _, line := range o.describeLosses(&d.Lost, turnedAway, w.losses.UnknownPages()) {
			fmt.Fprintln(notes, "epx:", output.Printable(line, ""))
		}
		o.adviseOnUnauthorized(context.WithoutCancel(ctx), notes, d.Lost.URLs, from)
	}
	o.adviseOnRedirected(notes, d.Lost.URLs)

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

	var uncounted uncountedPages
	d.Counts.Pages = w.losses.Pages()
	d.Counts.ClientErrors, uncounted.clientErrors = w.losses.ClientErrors()
	d.Counts.Redirects, uncounted.redirects = w.losses.Redirects()

	shortfall, reason := o.job.shortfall(d, uncounted)
	switch {
	case w.gaveUp.Load():
		d.Outcome = summary.GaveUp
	case w.budgetSpent:
		d.Outcome = summary.BudgetSpent
	case w.signaled.Load() != nil:
		d.Outcome = summary.Interrupted
	case d.ExitCode != 0:
		d.Outcome = summary.Failed
	default:
		d.Outcome = cmp.Or(shortfall, summary.Succeeded)
	}
	if d.Outcome == summary.Interrupted && o.isJob() { // A crawler that shuts down cleanly exits with 0.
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
	case d.ExitCode == 0 && shortfall != "":
		d.ExitCode = exit.TooManyLost
		fmt.Fprintln(notes, "epx: the run has failed, because", reason)
	}
}

// uncountedPages says how many of the summary's pages do not count for --min-pages, by the reason.
type uncountedPages struct {
	clientErrors int64
	redirects    int64
}

// clause returns the words that follow the number of the pages that do count, or "".
func (u uncountedPages) clause() string {
	var kinds []string
	if u.clientErrors > 0 {
		kinds = append(kinds, fmt.Sprintf("%d with a 4xx status", u.clientErrors))
	}
	if u.redirects > 0 {
		kinds = append(kinds, output.Counted(int(u.redirects), "redirect", "redirects"))
	}

	if len(kinds) == 0 {
		return ""
	}
	return " apart from " + strings.Join(kinds, " and ")
}

// shortfall returns "" if the crawl meets the limits of the flags.
func (j *jobFlags) shortfall(d *summary.Document, uncounted uncountedPages) (_ summary.Outcome, reason string) {
	pages := max(d.Counts.Pages-uncounted.clientErrors-uncounted.redirects, 0)
	switch {
	case j.maxLost.IsExceededBy(&d.Lost):
		return summary.TooManyLost, fmt.Sprintf("--max-lost is %s", &j.maxLost)
	case j.maxLost.IsSet() && d.Incomplete:
		return summary.TooManyLost, "--max-lost cannot be checked without all of its requests"
	case pages < j.minPages && d.Incomplete:
		return summary.TooFewPages, "--min-pages cannot be checked without all of its requests"
	case pages < j.minPages:
		got := output.Counted(int(pages), "page", "pages") + " through the gateway" + uncounted.clause()
		return summary.TooFewPages, fmt.Sprintf("it has got %s, and --min-pages is %d", got, j.minPages)
	}
	return "", ""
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

	if o.job.summaryFile != "" {
		if err := d.WriteFile(o.job.summaryFile); err != nil {
			d.ExitCode = cmp.Or(d.ExitCode, exit.Failed)
			_, message := exit.Explain(ctx, err)
			note("could not write the summary: " + message)
		}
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
