package run

import (
	"errors"
	"time"

	"github.com/spf13/pflag"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/run/summary"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
)

// shortestGiveUp is how often the monitor looks at a crawl.
const shortestGiveUp = time.Second

// jobFlags are for an unattended run.
type jobFlags struct {
	summaryFile string
	maxLost     summary.LossLimit
	// giveUpAfter is 0 without the flag.
	giveUpAfter time.Duration
}

func (j *jobFlags) register(flags *pflag.FlagSet) {
	flags.StringVar(&j.summaryFile, "summary-file", "", "write the summary with the lost URLs to this `FILE`, as JSON with mode 0600")
	flags.Var(&j.maxLost, "max-lost", "exit with 5 if the command succeeds but more than this `NUMBER` or percentage of the URLs are lost, such as 0 or 1%")
	flags.Func("give-up-after", "stop the command and exit with 6 once requests have waited or failed for this `DURATION` without any page", j.setGiveUp)
}

func (j *jobFlags) setGiveUp(text string) error {
	after, err := time.ParseDuration(text)
	if err != nil || after < shortestGiveUp {
		return errors.New("it must be a duration of at least 1s, such as 5m")
	}
	j.giveUpAfter = after
	return nil
}

// rejectJobFlags is for a run whose gateway is not its own.
func (o *Options) rejectJobFlags() error {
	for _, name := range []string{"summary-file", "max-lost", "give-up-after"} {
		if o.given(name) {
			return exit.Usagef("--%s needs --proxies, --proxy or -f, because the gateway of epx serve, epx up or a cluster "+
				"does not tell one run's requests from another's, and keeps no whole URLs", name)
		}
	}
	return nil
}

// checkJobFlags is for a run with a gateway of its own.
func (o *Options) checkJobFlags() error {
	for _, name := range []string{"max-lost", "give-up-after"} {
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

// tracksLosses reports whether the run needs a ledger of losses, which costs some time for each request.
func (o *Options) tracksLosses() bool {
	return o.printsDocument() || o.job.summaryFile != "" || o.job.maxLost.IsSet() || o.job.giveUpAfter > 0
}

// printsDocument reports whether -o replaces the summary for people.
func (o *Options) printsDocument() bool { return o.Format != output.Text }
