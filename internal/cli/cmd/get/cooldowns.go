package get

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmdline"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/diagnosis"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// CooldownsOptions are the inputs of epx get cooldowns.
type CooldownsOptions struct {
	*factory.Factory
	target string
}

// NewCooldowns returns the command epx get cooldowns.
func NewCooldowns(f *factory.Factory) *cobra.Command {
	o := &CooldownsOptions{Factory: f}
	cmd := &cobra.Command{
		Use: "cooldowns", Aliases: []string{"cooldown", "bans"},
		Short: "List the exits that are in cooldown, and for which sites", Args: cmdline.NoArguments,
		Long: `List the exits that are in cooldown, and for which sites. A cooldown without an
end lasts until a test request gets a page. The last choices follow, which a site
gets only if no other exit is left. A ban is remembered for a week.`,
		RunE: func(cmd *cobra.Command, _ []string) error { return runCooldowns(cmd.Context(), o) },
	}
	cmd.Flags().StringVar(&o.target, "target", "", "list only the cooldowns that apply to this `HOST`")
	return cmd
}

// cooldownItem is the form of epx get cooldowns -o json.
type cooldownItem struct {
	Proxy       string    `json:"proxy"`
	Address     string    `json:"address,omitempty"`
	ExitAddress string    `json:"exitAddress,omitempty"`
	Target      string    `json:"target,omitempty"`
	Result      string    `json:"result"`
	Until       time.Time `json:"until,omitzero"`
	Standing    string    `json:"standing"`
	// Principals are those for which the standing holds, unless it holds for all.
	Principals []string `json:"principals,omitempty"`
}

func runCooldowns(ctx context.Context, o *CooldownsOptions) error {
	target, err := cmdline.CanonicalTarget(o.target)
	if err != nil {
		return err
	}

	c, err := o.Installation.API(ctx)
	if err != nil {
		return err
	}

	cooldowns, err := c.CooldownsFor(ctx, target)
	if err != nil {
		return err
	}

	var items []cooldownItem
	for _, cd := range cooldowns {
		items = append(items, cooldownItem{
			Proxy: cd.Namespace + "/" + cd.Name, Address: cd.Address, ExitAddress: cd.ExitAddress, Target: cd.Target,
			Result: string(cd.Result), Until: cd.Until, Standing: client.StandingCooldown,
		})
	}

	all, err := c.Standings(ctx, client.StandingsQuery{Site: target, Namespace: o.Namespace()})
	if err != nil {
		output.Warn(o.Notes, "the list lacks what only the gateways know: "+err.Error())
	}
	standings := diagnosis.NewStandings(all, o.Installation.Shorten)
	for _, p := range standings.AfterBlocks() {
		items = append(items, cooldownItem{
			Proxy: p.Proxy, Address: p.Address, ExitAddress: p.ExitAddress, Target: p.Target,
			Result: p.Cause, Until: p.Until, Standing: p.Standing, Principals: p.Principals,
		})
	}

	defer noteUnlisted(o.Notes, standings, target)
	return output.List(o.Streams, items, "There are no cooldowns.", "PROXY EXIT TARGET RESULT ENDS ADDRESS STANDING",
		func(cd cooldownItem) []any {
			var ends string
			if !cd.Until.IsZero() {
				ends = output.Remaining(cd.Until)
			}
			standing := diagnosis.StandingInWords(cd.Standing)
			if len(cd.Principals) > 0 {
				standing += " for " + strings.Join(cd.Principals, ", ")
			}
			return []any{
				o.Installation.Shorten(cd.Proxy), cd.ExitAddress, cmp.Or(cd.Target, "*"),
				cmp.Or(resultWords[gatewayapi.SkipCause(cd.Result)], cd.Result), ends, cd.Address, standing,
			}
		})
}

// resultWords has what has happened to an exit that the gateways pass over.
var resultWords = map[gatewayapi.SkipCause]string{
	gatewayapi.SkipsRefused: "blocked", gatewayapi.SkipsPaused: "blocked", gatewayapi.SkipsResting: "blocked",
	gatewayapi.SkipsUntested: "blocked", gatewayapi.SkipsFailing: "failed",
}

// noteUnlisted says what else keeps target from its exits, and which sites the list may lack.
func noteUnlisted(w io.Writer, standings diagnosis.Standings, target string) {
	if site, _ := standings.Site(target); site.Excluded > 0 {
		fmt.Fprintln(w, output.Printable(standings.Sentence(target), "")+".")
	}

	if line := standings.Unchecked(); line != "" && target == "" {
		fmt.Fprintln(w, line+".")
	}
}
