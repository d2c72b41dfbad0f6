package ban

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmdline"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/diagnosis"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// UnbanOptions are the inputs of epx unban.
type UnbanOptions struct {
	*factory.Factory
	// args has the proxy or the exit address, if there is one.
	args   []string
	target string
	// hasRun says that --run has named the only gateway to change.
	hasRun       bool
	forgetInJobs ForgetInJobs
}

// ForgetInJobs drops what the user's jobs remember about host, and reports whether there was anything.
type ForgetInJobs func(ctx context.Context, f *factory.Factory, host string) bool

// NewUnban returns the command epx unban.
func NewUnban(f *factory.Factory, forgetInJobs ForgetInJobs) *cobra.Command {
	o := &UnbanOptions{Factory: f, forgetInJobs: forgetInJobs}
	cmd := &cobra.Command{
		Use:   "unban [PROXY | EXIT-ADDRESS]",
		Short: "End cooldowns",
		Long: `End the cooldowns of one exit, those for one site, or those of one exit for one
site. Gateways also return to their last choices, and to the pools and lists that
the site has blocked. With --target, the rate that was learned
for the site is forgotten, and the warning of an unknown block page ends. If the
site is still down, its requests then fail at once instead of holding the crawl.
With --target alone, your jobs that are not running forget the site too.`,
		Example: `  epx unban 203.0.113.9
  epx unban --target shop.example`,
		Args:              cmdline.AtMostOneArgument,
		ValidArgsFunction: f.CompleteNames(&v1alpha1.ProxyList{}),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if o.args, err = withoutCredentials(args); err != nil {
				return err
			}
			o.hasRun = cmd.Flags().Changed("run")
			return runUnban(cmd.Context(), o)
		},
	}

	cmd.Flags().StringVar(&o.target, "target", "",
		"end only the cooldowns for this `HOST` and the other hosts of its Site")
	f.AddRunFlag(cmd, factory.OnlyWithFlag)
	return cmd
}

func runUnban(ctx context.Context, o *UnbanOptions) (err error) {
	if len(o.args) == 0 && o.target == "" {
		return exit.Usagef("name a proxy, an exit address or --target")
	}
	if o.target, err = cmdline.CanonicalTarget(o.target); err != nil {
		return err
	}

	isForWholeSite := len(o.args) == 0 && !o.hasRun
	if isForWholeSite && o.forgetInJobs(ctx, o.Factory, o.target) && o.Installation.IsAbsent() {
		return nil
	}
	return o.unban(ctx)
}

func (o *UnbanOptions) unban(ctx context.Context) error {
	c, err := o.Installation.API(ctx)
	if err != nil {
		return err
	}

	var named []client.Proxy
	if len(o.args) > 0 {
		if named, err = proxiesNamed(ctx, o.Installation, c, o.args[0]); err != nil {
			return err
		}
	}

	// The lists before and after show what has ended, because only the operator knows which hosts
	// share a cooldown.
	before, err := o.cooldownsOf(ctx, c, named)
	if err != nil {
		return err
	}

	if named == nil {
		err = c.ClearTarget(ctx, o.Namespace(), o.target)
	} else {
		err = clearProxies(ctx, c, named, o.target)
	}

	if err != nil {
		return err
	}

	after, err := o.cooldownsOf(ctx, c, named)
	if err != nil {
		return err
	}

	ended := countEnded(before, after, o.target)
	text := output.Counted(ended[client.StandingCooldown], "cooldown", "cooldowns")
	if n := ended[client.StandingLastChoice]; n > 0 {
		text += " and " + output.Counted(n, "last choice", "last choices")
	}
	fmt.Fprintf(o.Out, "Ended %s.\n", text)
	if o.target == "" {
		return nil
	}

	fmt.Fprintf(o.Notes, "The gateways also forget the blocks and the learned rates of %s, "+
		"and no longer hold requests if it is down.\n", o.target)
	left, err := c.Standings(ctx, client.StandingsQuery{Site: o.target, Namespace: o.Namespace()})
	if err != nil {
		output.Warn(o.Notes, "cannot tell which cooldowns remain: "+err.Error())
	}
	if sentence := diagnosis.NewStandings(left, o.Installation.Shorten).Sentence(o.target); sentence != "" {
		fmt.Fprintf(o.Notes, "Now %s; see epx get cooldowns.\n", output.Printable(sentence, ""))
	}
	return nil
}

// cooldowns has the standing of each proxy, as namespace/name, with a target.
type cooldowns map[cooldownName]string

type cooldownName struct{ proxy, target string }

// countEnded counts by standing what has ended for target. The cooldowns of other sites can end at the same
// time, so they are left out.
func countEnded(before, after cooldowns, target string) map[string]int {
	ended, covers := map[string]int{}, policy.Target{Host: target}.CoveredBy
	for cd, standing := range before {
		if after[cd] == "" && (target == "" || cd.target != policy.EveryTarget && covers(cd.target)) {
			ended[standing]++
		}
	}
	return ended
}

// cooldownsOf returns the cooldowns and last choices of proxies, or of all proxies if that is nil.
func (o *UnbanOptions) cooldownsOf(ctx context.Context, c *factory.API, proxies []client.Proxy) (cooldowns, error) {
	found := cooldowns{}
	add := func(proxy, target, standing string) {
		if proxies == nil || slices.ContainsFunc(proxies, func(p client.Proxy) bool { return p.Namespace+"/"+p.Name == proxy }) {
			found[cooldownName{proxy, target}] = standing
		}
	}

	all, err := c.CooldownsFor(ctx, "")
	if err != nil {
		return nil, err
	}
	for _, cd := range all {
		add(cd.Namespace+"/"+cd.Name, cd.Target, client.StandingCooldown)
	}

	// They only add to a count, so an error must not keep the user from the unban.
	standings, _ := c.Standings(ctx, client.StandingsQuery{Site: o.target, Namespace: o.Namespace()})
	for _, p := range diagnosis.NewStandings(standings, nil).AfterBlocks() {
		add(p.Proxy, p.Target, p.Standing)
	}
	return found, nil
}

func clearProxies(ctx context.Context, c *factory.API, proxies []client.Proxy, target string) error {
	for _, p := range proxies {
		if err := c.ClearCooldowns(ctx, p.Namespace, p.Name, target); err != nil &&
			!errors.Is(err, client.ErrNotFound) {
			return err
		}
	}
	return nil
}
