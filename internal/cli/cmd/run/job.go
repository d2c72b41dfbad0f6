package run

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/run/job"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/run/summary"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/supervisor"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/runapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/sitememory"
)

// jobRun is one run of the job of --job. Trouble with the job's files costs a warning, and never the
// crawl. Its methods do nothing if it is nil.
type jobRun struct {
	job.Job
	unlock func()
	// followsKilled says that the job's previous run was killed.
	followsKilled bool
	// memory is nil unless the run has a gateway of its own.
	memory *sitememory.Memory
	// recalled is what memory had at the start.
	recalled []sitememory.Site

	notes io.Writer
	// warnings are for the summary's messages.
	warnings []string
}

// beginJob takes the job of --job, if there is one, and gives d the median of its runs. It fails only
// if the job is running.
func (o *Options) beginJob(d *summary.Document) error {
	if o.unattended.jobName == "" {
		return nil
	}

	d.Job.Name = o.unattended.jobName
	named, err := job.Named(d.Job.Name)
	r := &jobRun{Job: named, unlock: func() {}, notes: o.Notes}
	if err != nil {
		r.warn("has no state directory", err)
		return nil
	}

	unlock, err := r.Lock()
	if errors.Is(err, job.ErrRunning) {
		return exit.WithCode(exit.JobRunning, fmt.Errorf("the command was not started, because %w", err))
	}
	if r.warn("cannot keep a second run out", err); err == nil {
		r.unlock = unlock
	}

	earlier, err := r.Runs(false)
	r.warn("cannot read all of its runs", err)
	r.followsKilled = len(earlier) > 0 && earlier[len(earlier)-1].Outcome == summary.Killed
	d.Job.Median = summary.MedianFor(d, earlier)
	r.warn("cannot record this run", r.Begin(d))
	o.job = r
	return nil
}

// warn does nothing if err is nil. It names only the first of several errors.
func (r *jobRun) warn(what string, err error) {
	if err == nil {
		return
	}
	first, _, _ := strings.Cut(err.Error(), "\n")
	warning := output.Printable(fmt.Sprintf("warning: the job %s %s: %s", r.Name, what, first), "")
	r.warnings = append(r.warnings, warning)
	fmt.Fprintln(r.notes, "epx:", warning)
}

// loadMemory returns what the job's earlier runs have learned. The end of the run saves it again.
func (r *jobRun) loadMemory(ctx context.Context) *sitememory.Memory {
	if r == nil {
		return nil
	}
	r.memory = &sitememory.Memory{}
	r.warn("may have forgotten its sites", r.LoadMemory(ctx, r.memory))
	r.memory.Expire(time.Now())
	r.recalled = r.memory.Sites("", time.Time{})
	return r.memory
}

// describeRecalled says what the run has started from, so that a rate without rejections is no riddle.
func describeRecalled(sites []sitememory.Site) string {
	latest := sites[0]
	var facts []string
	if latest.RatePerExit > 0 {
		facts = append(facts, "a rate of "+site.RateOf(latest.RatePerExit).String()+" for each exit")
	}
	if n := len(latest.Refused); n > 0 {
		facts = append(facts, output.Counted(n, "blocked address", "blocked addresses"))
	}

	line := fmt.Sprintf("the job had remembered %s at %s", strings.Join(facts, " and "), latest.Host)
	if more := len(sites) - 1; more > 0 {
		line += ", and " + output.Counted(more, "other site", "other sites")
	}
	return output.Printable(line, "")
}

// keepResponses saves the rejected responses, and names their files.
func (r *jobRun) keepResponses(notes io.Writer, d *summary.Document, responses []runapi.RejectedResponse) {
	if r == nil {
		return
	}
	r.warn("cannot save the rejected responses", r.SaveResponses(d, responses))

	kept := d.Job.RejectedResponses
	for _, response := range kept[:min(len(kept), mostSummarizedSites)] {
		fmt.Fprintln(notes, "epx:", output.Printable(
			fmt.Sprintf("the first rejection of %s (%s) is in %s", response.Host, response.Kind, response.File), ""))
	}
	if more := len(kept) - mostSummarizedSites; more > 0 {
		fmt.Fprintln(notes, "epx: that directory has", output.Counted(more, "more rejection", "more rejections"))
	}
}

// compare writes the lines that relate d to the job's earlier runs.
func (r *jobRun) compare(notes io.Writer, d *summary.Document) {
	if r == nil {
		return
	}
	if len(r.recalled) > 0 {
		fmt.Fprintln(notes, "epx:", describeRecalled(r.recalled))
	}
	if r.followsKilled {
		fmt.Fprintln(notes, "epx: the job's previous run was killed before it could write its summary")
	}
	fmt.Fprintln(notes, "epx:", d.Comparison(time.Since(d.StartedAt)))
}

// saveMemory also adds the warnings so far to d. The gateway must have stopped.
func (r *jobRun) saveMemory(ctx context.Context, d *summary.Document) {
	if r == nil {
		return
	}
	if r.memory != nil {
		r.warn("cannot save what it has learned", r.SaveMemory(ctx, r.memory))
	}
	d.Messages = append(d.Messages, r.warnings...)
}

// end saves the final summary, and lets the next run in.
func (r *jobRun) end(d *summary.Document) {
	if r == nil {
		return
	}
	defer r.unlock()
	r.warn("cannot save the summary", r.Save(d))
}

// notifyTrouble posts to --notify-url if the run has failed, or may have shown sites this host's address.
// The message has no URL and no text of a site or a vendor, because a chat has more readers than the summary.
func (o *Options) notifyTrouble(ctx context.Context, d *summary.Document) error {
	hasFailed := d.Outcome != summary.Succeeded || d.ExitCode != 0
	if o.unattended.webhook == nil || !hasFailed && len(d.UncaughtProcesses) == 0 {
		return nil
	}

	subject := "A run"
	if d.Job.Name != "" {
		subject = "The job " + d.Job.Name
	}
	text := subject + " has succeeded"
	if hasFailed {
		text = fmt.Sprintf("%s has failed with the outcome %s and exit code %d", subject, d.Outcome, d.ExitCode)
	}
	switch {
	case d.CommandExitCode == nil && d.ExitCode == exit.JobRunning:
		text += ", because its previous run has not ended"
	case d.CommandExitCode == nil:
	case d.Job.Median.Runs > 0:
		text += "; " + d.Comparison(d.Took())
	default:
		text += fmt.Sprintf("; %d pages, %d lost, %d rejections, %s, a cost of %s",
			d.Counts.Pages, d.Lost.Count, d.Counts.Rejections, d.Took().Round(time.Second), d.BriefCost())
	}
	if len(d.UncaughtProcesses) > 0 {
		text += "; " + output.Printable(supervisor.DescribeHidden(d.UncaughtProcesses), "")
	}
	host, _ := os.Hostname() // It only helps to tell senders apart.
	return o.unattended.webhook.Send(ctx, host, text)
}
