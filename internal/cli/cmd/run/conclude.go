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
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/losses"
)

// conclude judges a run whose command has ended with commandErr, and prints the notes for people.
func (o *Options) conclude(ctx context.Context, notes *strings.Builder, d *summary.Document, w *watch, commandErr error) {
	o.judge(ctx, notes, d, w, commandErr)
	d.AddMessages(notes.String())
	if !o.printsDocument() {
		fmt.Fprint(o.Notes, notes.String())
	}
}

// judge completes the summary of a run whose command has ended with commandErr, and says why the exit code is not the command's.
func (o *Options) judge(ctx context.Context, notes io.Writer, d *summary.Document, w *watch, commandErr error) {
	if commandErr != nil {
		d.ExitCode, _ = exit.Explain(ctx, commandErr)
	}
	d.CommandExitCode = new(d.ExitCode)
	turnedAway := w.monitor.TurnedAway()
	w.losses.AddUnlisted(turnedAway)
	d.Lost = w.losses.Report()
	d.Counts.Pages = w.losses.Pages()
	if o.isJob() {
		for _, line := range o.describeLosses(&d.Lost, turnedAway, w.losses.UnknownPages()) {
			fmt.Fprintln(notes, "epx:", output.Printable(line, ""))
		}
	}
	shortfall, reason := o.job.shortfall(d)
	switch {
	case w.gaveUp.Load():
		d.Outcome = summary.GaveUp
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
	case d.Outcome == summary.GaveUp:
		d.ExitCode = exit.GaveUp
		fmt.Fprintln(notes, "epx: the command was stopped by --give-up-after, so the crawl is incomplete")
	case d.ExitCode == 0 && shortfall != "":
		d.ExitCode = exit.TooManyLost
		fmt.Fprintln(notes, "epx: the run has failed, because", reason)
	}
}

// shortfall returns "" if the crawl meets the limits of the flags.
func (j *jobFlags) shortfall(d *summary.Document) (_ summary.Outcome, reason string) {
	switch {
	case j.maxLost.IsExceededBy(&d.Lost):
		return summary.TooManyLost, fmt.Sprintf("--max-lost is %s", &j.maxLost)
	case j.maxLost.IsSet() && d.Incomplete:
		return summary.TooManyLost, "--max-lost cannot be checked without all of its requests"
	case d.Counts.Pages < j.minPages && d.Incomplete:
		return summary.TooFewPages, "--min-pages cannot be checked without all of its requests"
	case d.Counts.Pages < j.minPages:
		return summary.TooFewPages, fmt.Sprintf("it has got %s through the gateway, and --min-pages is %d", output.Counted(int(d.Counts.Pages), "page", "pages"), j.minPages)
	}
	return "", ""
}

// describeLosses names no URL, because the notes often end up in a log that others can read.
func (o *Options) describeLosses(lost *losses.Report, turnedAway int64, unknown []losses.Copies) (lines []string) {
	if lost.Count > 0 {
		line := output.Counted(int(lost.Count), "URL is", "URLs are") + " lost"
		if lost.Unlisted > 0 { // Such a loss may be a connection, or one of several responses for a URL.
			line = "the run has " + output.Counted(int(lost.Count), "loss", "losses")
		}
		line += fmt.Sprintf(" (%.1f%%)", lost.Percent)
		switch {
		case len(lost.URLs) == 0:
		case o.job.summaryFile == "" && !o.printsDocument():
			line += "; --summary-file lists lost URLs"
		case lost.Unlisted > 0:
			line += fmt.Sprintf("; the summary lists only %d of them", len(lost.URLs))
		}
		lines = append(lines, line)
	}
	if turnedAway > 0 {
		lines = append(lines, "the losses include "+output.Counted(int(turnedAway), "connection", "connections")+
			" that failed at the gateway's login or TLS handshake")
	}
	for _, copies := range unknown[:min(len(unknown), mostSummarizedSites)] {
		lines = append(lines, fmt.Sprintf("the losses include %s of %s that are probably one block page; if it is a real page, add the rule %s to a Site for that host",
			output.Counted(int(copies.Responses), "response", "responses"), copies.Host, acceptingRule(&copies.UnknownPage)))
	}
	if other := lost.Other.Count; other > 0 {
		lines = append(lines, output.Counted(int(other), "other request of a browser has", "other requests of a browser have")+
			" failed or been cancelled, which is no loss; see lost.other in --summary-file")
	}
	return lines
}

// acceptingRule returns the rule of a Site under which the page is no unknown page.
func acceptingRule(page *losses.UnknownPage) string {
	match := fmt.Sprintf("status: [%d], pathPrefix: PATH", page.Status)
	switch hasText := gatewayapi.IsRuleText(page.RuleText); {
	case hasText && page.Redirect:
		match = "header: {name: Location, contains: '" + page.RuleText + "'}"
	case hasText:
		match = "bodyContains: '" + page.RuleText + "'"
	}
	return "{match: {" + match + "}, result: ok}"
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
