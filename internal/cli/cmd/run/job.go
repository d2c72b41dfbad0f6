package run

import (
	"errors"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/pflag"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/run/summary"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
)

// shortestGiveUp is how often the monitor looks at a crawl.
const shortestGiveUp = time.Second

var jobFlagNames = []string{"summary-file", "max-lost", "min-pages", "give-up-after"}

// jobFlags are for an unattended run.
type jobFlags struct {
	summaryFile string
	maxLost     summary.LossLimit
	minPages    int64
	// giveUpAfter is 0 without the flag.
	giveUpAfter time.Duration
}

func (j *jobFlags) register(flags *pflag.FlagSet) {
	flags.StringVar(&j.summaryFile, "summary-file", "",
		"write the summary with the lost URLs to this `FILE`, as JSON with mode 0600")
	flags.Var(&j.maxLost, "max-lost", "exit with 5 if more than this `NUMBER` of URLs is lost, such as 0 or 1%")
	flags.Func("min-pages", "exit with 5 if the command gets fewer than this `NUMBER` of pages", j.setMinPages)
	flags.Func("give-up-after", "stop and exit with 6 once requests have got no page for this `DURATION`", j.setGiveUp)
}

func (j *jobFlags) setMinPages(text string) error {
	pages, err := strconv.ParseInt(text, 10, 64)
	if err != nil || pages < 0 {
		return errors.New("it must be a number of pages, such as 100")
	}
	j.minPages = pages
	return nil
}

func (j *jobFlags) setGiveUp(text string) error {
	after, err := time.ParseDuration(text)
	if err != nil || after < shortestGiveUp {
		return errors.New("it must be a duration of at least 1s, such as 5m")
	}
	j.giveUpAfter = after
	return nil
}

func (o *Options) checkJobFlags() error {
	for _, name := range []string{"max-lost", "min-pages", "give-up-after"} {
		if o.given(name) && !o.route.Inspected() {
			return exit.Usagef("--%s needs --inspect or --mirror, because the gateway cannot tell a page from a block inside a tunnel", name)
		}
	}

	if !o.given("summary-file") {
		return nil
	}
	if err := summary.CheckFile(o.job.summaryFile); err != nil {
		return exit.Usagef("--summary-file: %w", err)
	}
	return nil
}

// isJob reports whether a flag asks for the losses of the run.
func (o *Options) isJob() bool {
	return o.printsDocument() || slices.ContainsFunc(jobFlagNames, o.given)
}

// printsDocument reports whether -o replaces the summary for people.
func (o *Options) printsDocument() bool { return o.Format != output.Text }
