package run

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/run/job"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/run/summary"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmdline"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
)

// NewGetRuns returns the command epx get runs.
func NewGetRuns(f *factory.Factory) *cobra.Command {
	return &cobra.Command{
		Use: "runs [JOB]", Aliases: []string{"run", "jobs", "job"},
		Short: "List the last runs of the jobs of epx run",
		Long: `List the last 30 runs of each job of epx run --job, with the oldest first. With
-o json, it prints their whole summaries, which include the lost URLs.`,
		Example: `  epx get runs
  epx get runs shop -o json | jq -r '.[-1].lost.urls[].url'`,
		Args: cmdline.AtMostOneArgument, ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(_ *cobra.Command, names []string) error { return runGetRuns(f, names) },
	}
}

func runGetRuns(f *factory.Factory, names []string) error {
	jobs, err := existingJobs(names)
	if len(names) == 0 {
		jobs, err = job.All()
	}
	if err != nil {
		return err
	}

	var all []*summary.Document
	for _, j := range jobs {
		runs, err := j.RunsNow(f.Format != output.Text)
		if err != nil {
			output.Warn(f.Notes, strings.Split(err.Error(), "\n")...)
		}
		all = append(all, runs...)
	}
	slices.SortStableFunc(all, func(a, b *summary.Document) int { return a.StartedAt.Compare(b.StartedAt) })

	return output.List(f.Streams, all, "There are no runs. epx run --job NAME keeps them.",
		"JOB STARTED TIME OUTCOME PAGES LOST REJECTIONS COST", rowOfRun)
}

func rowOfRun(d *summary.Document) []any {
	row := []any{d.Job.Name, d.StartedAt.Local().Format(time.DateTime)}
	if d.EndedAt.IsZero() {
		return append(row, "", d.Outcome, "", "", "", "")
	}
	return append(row, d.Took().Round(time.Second), d.Outcome,
		d.Job.CountedPages, d.Lost.Count, d.Counts.Rejections, d.BriefCost())
}

// NewDeleteJob returns the command epx delete job.
func NewDeleteJob(f *factory.Factory) *cobra.Command {
	return &cobra.Command{
		Use: "job NAME...", Aliases: []string{"jobs"},
		Short: "Forget jobs of epx run, with their runs and what they have learned",
		Args:  cmdline.Names, ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(_ *cobra.Command, names []string) error { return runDeleteJobs(f, names) },
	}
}

func runDeleteJobs(f *factory.Factory, names []string) error {
	jobs, err := existingJobs(names) // A misspelled name deletes nothing.
	if err != nil {
		return err
	}

	for _, j := range jobs {
		if err := j.Delete(); errors.Is(err, job.ErrRunning) {
			return exit.WithCode(exit.JobRunning, err)
		} else if err != nil {
			return err
		}
		fmt.Fprintf(f.Out, "Deleted the job %s.\n", j.Name)
	}
	return nil
}

// ForgetInJobs drops what the user's jobs remember about host, and reports whether any has forgotten
// something. It warns about the jobs that it cannot change.
func ForgetInJobs(ctx context.Context, f *factory.Factory, host string) (anyHasForgotten bool) {
	jobs, _ := job.All() // A user without a state directory has no jobs.
	for _, j := range jobs {
		switch hasForgotten, err := j.ForgetSite(ctx, host); {
		case errors.Is(err, job.ErrRunning):
			fmt.Fprintf(f.Notes, "The job %s is running, so it needs --run.\n", j.Name)
		case err != nil:
			output.Warn(f.Notes, fmt.Sprintf("the job %s may still remember %s: %v", j.Name, host, err))
		case hasForgotten:
			fmt.Fprintf(f.Out, "The job %s has forgotten %s.\n", j.Name, host)
			anyHasForgotten = true
		}
	}
	return anyHasForgotten
}

func existingJobs(names []string) (jobs []job.Job, _ error) {
	for _, name := range names {
		if err := job.CheckName(name); err != nil {
			return nil, exit.Usagef("%w", err)
		}
		j, err := job.Named(name)
		if err != nil {
			return nil, err
		}
		if !j.Exists() {
			return nil, exit.NotFoundf("there is no job %s; epx get runs lists those of this user", name)
		}
		jobs = append(jobs, j)
	}
	return jobs, nil
}
