package token

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmdline"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/principals"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/tokenlist"
)

// GetOptions are the inputs of epx get tokens.
type GetOptions struct {
	*factory.Factory
}

// NewGet returns the command epx get tokens.
func NewGet(f *factory.Factory) *cobra.Command {
	o := &GetOptions{Factory: f}
	return &cobra.Command{
		Use: "tokens", Aliases: []string{"token"},
		Short: "List the principals of epx up and their limits, without their tokens", Args: cmdline.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error { return runGet(cmd.Context(), o) },
	}
}

func runGet(_ context.Context, o *GetOptions) error {
	stored, err := principals.Open(o.Installation)
	if err != nil {
		return err
	}

	entries, err := stored.Tokens()
	if err != nil {
		return err
	}

	var items []tokenlist.Principal
	for _, e := range entries {
		items = append(items, e.Principal)
	}
	return output.List(o.Streams, items, "There are no tokens. Add one with epx create token.", tokenColumns, tokenRow)
}

const tokenColumns = "NAME ALLOW DENY SELECTOR NAMESPACES OBSERVER LEASES"

func tokenRow(p tokenlist.Principal) []any {
	var allow, deny []string
	if p.Hosts != nil {
		allow = p.Hosts.Allow
		deny = p.Hosts.Deny
	}

	return []any{
		p.Name, strings.Join(allow, ","), strings.Join(deny, ","),
		output.Pairs(p.Selector), strings.Join(p.Namespaces, ","), p.Observer, p.MayLease(),
	}
}
