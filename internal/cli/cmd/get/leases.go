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

// LeasesOptions are the inputs of epx get leases.
type LeasesOptions struct {
	*factory.Factory
}

// NewLeases returns the command epx get leases.
func NewLeases(f *factory.Factory) *cobra.Command {
	o := &LeasesOptions{Factory: f}
	return &cobra.Command{
		Use: "leases", Aliases: []string{"lease", "sessions"},
		Short: "List the leases and sessions of your token", Args: cmdline.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error { return runLeases(cmd.Context(), o) },
	}
}

// leaseItem is the form of epx get leases -o json.
type leaseItem struct {
	LeaseID     string    `json:"leaseID"`
	Proxy       string    `json:"proxy"`
	ExitAddress string    `json:"exitAddress,omitempty"`
	Exit        string    `json:"exit,omitempty"`
	Session     string    `json:"session,omitempty"`
	Target      string    `json:"target,omitempty"`
	ExpiresAt   time.Time `json:"expiresAt"`
}

func runLeases(ctx context.Context, o *LeasesOptions) error {
	c, err := o.Installation.API(ctx)
	if err != nil {
		return err
	}

	var items []leaseItem
	for l, err := range c.Leases(ctx) {
		if err != nil {
			return err
		}

		if o.Namespace() == "" || o.Namespace() == l.Proxy.Namespace {
			items = append(items, leaseItem{
				l.ID, l.Proxy.Namespace + "/" + l.Proxy.Name, l.Proxy.ExitAddress,
				l.Exit, l.Session, l.Target, l.ExpiresAt,
			})
		}
	}

	return output.List(o.Streams, items, "There are no leases or sessions.", "PROXY EXIT SESSION TARGET EXPIRES", func(l leaseItem) []any {
		return []any{
			o.Installation.Shorten(l.Proxy), cmp.Or(l.Exit, l.ExitAddress),
			l.Session, l.Target, output.Remaining(l.ExpiresAt),
		}
	})
}
