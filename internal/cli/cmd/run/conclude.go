package run

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/run/summary"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
)

// judge completes the summary of a run whose command has ended with commandErr, and says why the exit code is not the command's.
func (o *Options) judge(ctx context.Context, notes io.Writer, d *summary.Document, w *watch, commandErr error) {
	if commandErr != nil {
		d.ExitCode, _ = exit.Explain(ctx, commandErr)
	}
	d.CommandExitCode = new(d.ExitCode)
	if w.losses != nil {
		d.Lost = w.losses.Report()
	}
	tooManyLost := d.ExitCode == 0 && o.job.maxLost.IsExceededBy(&d.Lost)
	if d.Lost.Count > 0 {
		fmt.Fprintln(notes, "epx:", o.describeLosses(d))
	}
	switch {
	case w.gaveUp.Load():
		d.Outcome = summary.GaveUp
	case w.signaled.Load() != nil:
		d.Outcome = summary.Interrupted
	case d.ExitCode != 0:
		d.Outcome = summary.Failed
	case tooManyLost:
		d.Outcome = summary.TooManyLost
	default:
		d.Outcome = summary.Succeeded
	}
	switch {
	case d.Outcome == summary.GaveUp:
		d.ExitCode = exit.GaveUp
		fmt.Fprintln(notes, "epx: the command was stopped by --give-up-after, so the crawl is incomplete")
	case tooManyLost:
		d.ExitCode = exit.TooManyLost
		fmt.Fprintf(notes, "epx: the run has failed, because --max-lost is %s\n", &o.job.maxLost)
	}
}

// describeLosses names no URL, because the notes often end up in a log that others can read.
func (o *Options) describeLosses(d *summary.Document) string {
	line := fmt.Sprintf("%s lost (%.1f%%)", output.Counted(int(d.Lost.Count), "URL is", "URLs are"), d.Lost.Percent)
	switch {
	case o.job.summaryFile == "" && !o.printsDocument():
		return line + "; --summary-file lists lost URLs"
	case d.Lost.Unlisted > 0:
		return line + fmt.Sprintf("; the summary lists only %d of them", len(d.Lost.URLs))
	}
	return line
}

// publish writes and prints the summary for scripts, and returns the error with which epx ends. failure is nil unless the command could
// not be started.
func (o *Options) publish(ctx context.Context, d *summary.Document, failure error) error {
	note := func(message string) {
		d.AddMessages(message)
		if !o.printsDocument() {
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
			note("could not write the summary: " + output.Printable(err.Error(), ""))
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
