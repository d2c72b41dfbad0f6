package run

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmdline"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/route"
)

// URLOptions are the inputs of epx url.
type URLOptions struct {
	*factory.Factory
	route route.Flags
	socks bool
}

// NewURL returns the command epx url.
func NewURL(f *factory.Factory) *cobra.Command {
	o := &URLOptions{Factory: f}
	cmd := &cobra.Command{
		Use:   "url",
		Short: "Print a proxy URL for any client",
		Long: `Print the gateway's URL with credentials. Without --session, each connection gets
the next exit. Under epx run, it inherits --attr, --pool and --namespace.`,
		Example: `  curl -x "$(epx url --attr country=de)" https://shop.example/
  epx url --pool de --session cart -o json`,
		Args: cmdline.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error { return runURL(cmd.Context(), o) },
	}
	o.route.Register(f, cmd)
	cmd.Flags().BoolVar(&o.socks, "socks5", false, "print a SOCKS5 URL")
	return cmd
}

func runURL(ctx context.Context, o *URLOptions) error {
	if err := o.route.Inherit(); err != nil {
		return err
	}
	g, err := route.Find(ctx, o.Installation, &o.route)
	if err != nil {
		return err
	}
	if g.InCluster() {
		fmt.Fprintln(o.Notes, "This URL works only inside the cluster. From here, use epx run or epx forward.")
	}

	if g.API.LocalGateway != "" && !o.socks {
		g.URL = g.Public
		fmt.Fprintln(o.Notes,
			"This URL needs a client that can use TLS to a proxy, and that trusts its certificate. epx run and epx forward need neither.")
	}

	if o.socks && g.URL.Scheme == "https" {
		return exit.Usagef("--socks5 does not work with a gateway that uses TLS")
	} else if o.socks {
		g.URL.Scheme = "socks5h"
	}

	password, _ := g.URL.User.Password()
	parts := map[string]string{
		"url":      g.URL.String(),
		"server":   g.URL.Scheme + "://" + g.URL.Host,
		"username": g.URL.User.Username(),
		"password": password,
	}
	return o.Print(parts, func() { fmt.Fprintln(o.Out, g.URL) })
}
