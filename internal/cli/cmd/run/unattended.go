package run

import (
	"errors"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/run/job"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/run/summary"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/attention"
)

// shortestGiveUp is how often the monitor looks at a crawl.
const shortestGiveUp = time.Second

const envNotifyURL = "EGRESS_NOTIFY_URL"

var unattendedFlagNames = []string{"job", "notify-url", "summary-file", "max-lost", "min-pages", "give-up-after"}

// unattendedFlags are for an unattended run.
type unattendedFlags struct {
	jobName   string
	notifyURL string
	// webhook is nil unless a failed run is posted.
	webhook     *attention.Webhook
	summaryFile string
	maxLost     summary.LossLimit
	minPages    summary.PageLimit
	// giveUpAfter is 0 without the flag.
	giveUpAfter time.Duration
}

func (u *unattendedFlags) register(flags *pflag.FlagSet) {
	flags.Func("job", "remember runs and sites under this `NAME`", u.setJobName)
	flags.StringVar(&u.notifyURL, "notify-url", "", "post failed runs to `URL`")
	flags.StringVar(&u.summaryFile, "summary-file", "",
		"write the JSON summary with lost URLs to `FILE`")
	flags.Var(&u.maxLost, "max-lost", "exit with 5 above this `NUMBER` of lost URLs, such as 1%")
	flags.Var(&u.minPages, "min-pages", "exit with 5 below this `NUMBER` of pages, or 80% of the job's median")
	flags.Func("give-up-after", "stop and exit with 6 after this `DURATION` without a page", u.setGiveUp)
}

func (u *unattendedFlags) setJobName(name string) error {
	u.jobName = name
	return job.CheckName(name)
}

func (u *unattendedFlags) setGiveUp(text string) error {
	after, err := time.ParseDuration(text)
	if err != nil || after < shortestGiveUp {
		return errors.New("it must be a duration of at least 1s, such as 5m")
	}
	u.giveUpAfter = after
	return nil
}

func (o *Options) checkUnattendedFlags() error {
	for _, name := range []string{"max-lost", "min-pages", "give-up-after"} {
		if o.given(name) && !o.route.Inspected() {
			return exit.Usagef("--%s needs --inspect or --mirror, because the gateway cannot tell a page from a block inside a tunnel", name)
		}
	}

	if o.unattended.minPages.IsShare() && !o.given("job") {
		return exit.Usagef("--min-pages with a percentage needs --job, whose earlier runs say how many pages are usual")
	}
	if err := o.unattended.openWebhook(); err != nil {
		return err
	}
	if !o.given("summary-file") {
		return nil
	}
	if err := summary.CheckFile(o.unattended.summaryFile); err != nil {
		return exit.Usagef("--summary-file: %w", err)
	}
	return nil
}

// openWebhook reads the variable only for a job, because a shell may have it for epx serve.
func (u *unattendedFlags) openWebhook() (err error) {
	target := u.notifyURL
	if target == "" && u.jobName != "" {
		target = strings.TrimSpace(os.Getenv(envNotifyURL))
	}
	if target == "" {
		return nil
	}
	if u.webhook, err = attention.NewWebhook(target); err != nil {
		return exit.Usagef("--notify-url or %s %w", envNotifyURL, err)
	}
	return nil
}

// isUnattended reports whether a flag asks for the losses of the run.
func (o *Options) isUnattended() bool {
	return o.printsDocument() || slices.ContainsFunc(unattendedFlagNames, o.given)
}

// printsDocument reports whether -o replaces the summary for people.
func (o *Options) printsDocument() bool { return o.Format != output.Text }
