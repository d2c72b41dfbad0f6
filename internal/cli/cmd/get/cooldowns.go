package get

import (
	"cmp"
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmdline"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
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
		Long: `List the exits that are in cooldown, and for which sites. Exits that are paused,
resting or refused follow. They have no end, because they return once the site
serves them. A refusal is remembered for a week.`,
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
			cd.Namespace + "/" + cd.Name, cd.Address, cd.ExitAddress, cd.Target, string(cd.Result), cd.Until,
		})
	}

	avoided, err := readAvoided(ctx, o, c, target)
	if err != nil {
		output.Warn(o.Notes, "the list may lack paused and refused exits: "+err.Error())
	}
	items = append(items, withoutListed(avoided, items)...)

	return output.List(o.Streams, items, "There are no cooldowns.", "PROXY EXIT TARGET RESULT ENDS ADDRESS", func(cd cooldownItem) []any {
		var ends string
		if !cd.Until.IsZero() {
			ends = output.Remaining(cd.Until)
		}
		return []any{
			o.Installation.Shorten(cd.Proxy), cd.ExitAddress,
			cmp.Or(cd.Target, "*"), cd.Result, ends, cd.Address,
		}
	})
}
