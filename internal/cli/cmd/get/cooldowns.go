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
	Until       time.Time `json:"until"`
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

	return output.List(o.Streams, items, "There are no cooldowns.", "PROXY EXIT TARGET RESULT ENDS ADDRESS", func(cd cooldownItem) []any {
		return []any{
			o.Installation.Shorten(cd.Proxy), cd.ExitAddress,
			cmp.Or(cd.Target, "*"), cd.Result, output.Remaining(cd.Until), cd.Address,
		}
	})
}
