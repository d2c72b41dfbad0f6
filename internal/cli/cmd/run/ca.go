package run

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmdline"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/route"
)

// CAOptions are the inputs of epx ca.
type CAOptions struct {
	*factory.Factory
	source route.CASource
}

// NewCA returns the command epx ca.
func NewCA(f *factory.Factory) *cobra.Command {
	o := &CAOptions{Factory: f}
	cmd := &cobra.Command{
		Use:   "ca",
		Short: "Print the CA certificate for inspection",
		Long: `Print the PEM certificates that a client must trust when it uses --inspect. Give
them only to crawlers, and never add them to a system's trust store: the
operator and its gateways can impersonate any site to a client that trusts them.`,
		Example: `  epx ca > ca.pem
  curl --cacert ca.pem -x "$(epx url --inspect)" https://shop.example/`,
		Args: cmdline.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error { return runCA(cmd.Context(), o) },
	}

	o.source.Register(cmd)
	return cmd
}

func runCA(ctx context.Context, o *CAOptions) error {
	ca, err := route.FetchCA(ctx, o.Installation, o.source)
	if err != nil {
		return err
	}
	w := o.Out
	return o.Print(map[string]string{"caCertificate": string(ca)}, func() { fmt.Fprintf(w, "%s", ca) })
}
