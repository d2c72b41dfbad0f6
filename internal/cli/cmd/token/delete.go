package token

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmdline"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/principals"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/tokenlist"
)

// DeleteOptions are the inputs of epx delete token.
type DeleteOptions struct {
	*factory.Factory
	names []string
}

// NewDelete returns the command epx delete token.
func NewDelete(f *factory.Factory) *cobra.Command {
	o := &DeleteOptions{Factory: f}
	return &cobra.Command{
		Use: "token NAME...", Short: "Revoke tokens of epx up",
		Long: "Revoke tokens of epx up, which closes their connections.",
		Args: cmdline.Names, ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			o.names = args
			return runDelete(cmd.Context(), o)
		},
	}
}

func runDelete(ctx context.Context, o *DeleteOptions) error {
	stored, err := principals.Open(o.Installation)
	if err != nil {
		return err
	}

	var revoked string
	err = stored.ChangeTokens(ctx, func(entries []tokenlist.Entry) ([]tokenlist.Entry, error) {
		for _, name := range o.names { // A misspelled name deletes nothing.
			i := slices.IndexFunc(entries, principals.HasName(name))
			if i < 0 {
				return nil, principals.NoSuchToken(name)
			}
			revoked = entries[i].Token
		}
		return slices.DeleteFunc(entries, func(e tokenlist.Entry) bool { return slices.Contains(o.names, e.Name) }), nil
	})
	if err != nil {
		return err
	}

	if err := stored.Await(ctx, revoked, false); err != nil {
		return err
	}

	for _, name := range o.names {
		fmt.Fprintf(o.Out, "Deleted the token %s.\n", name)
	}
	return nil
}
