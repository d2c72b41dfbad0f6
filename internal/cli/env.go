package cli

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/spf13/cobra"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/standalone"
)

// envPin has the pin of the certificate of an API and its gateway.
const envPin = "EGRESS_PINNED_KEY"

func (a *app) envCommand() *cobra.Command {
	var as string
	cmd := &cobra.Command{
		Use:   "env",
		Short: "Print the variables that lead other programs to epx serve or epx up",
		Long: `Print EGRESS_API, DISCOVERY_TOKEN, EGRESS_GATEWAY and, for epx up, KUBECONFIG.
EGRESS_GATEWAY is a proxy URL with credentials. A demo adds ORIGIN, its site,
HTTPS_ORIGIN, the same site with HTTPS, HTTPS_ORIGIN_CA, its certificate, and
ROTATING_VENDOR, the endpoint of a mock vendor.

With --as, it prints what epx needs on another machine: EGRESS_API, that
principal's DISCOVERY_TOKEN, and ` + envPin + ` unless the certificate of
--public-host is from a public authority.`,
		Example: `  eval "$(epx env)"
  epx env --as alice`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			dir, err := a.dir()
			if err != nil {
				return err
			}
			up, err := dir.Running()
			if err != nil {
				return err
			}
			a.useOnly(dir)
			var vars map[string]string
			if cmd.Flags().Changed("as") {
				vars, err = a.principalVariables(up, as)
			} else {
				vars, err = a.administratorVariables(cmd.Context(), dir, up)
			}
			if err != nil {
				return err
			}
			w := cmd.OutOrStdout()
			return a.print(w, vars, func() {
				for _, name := range slices.Sorted(maps.Keys(vars)) {
					fmt.Fprintf(w, "export %s=%s\n", name, shellQuote(vars[name]))
				}
			})
		},
	}
	cmd.Flags().StringVar(&as, "as", "", "print the variables of the principal `NAME` of epx create token")
	return cmd
}

func (a *app) administratorVariables(ctx context.Context, dir standalone.Dir, up *standalone.Running) (map[string]string, error) {
	gateway, err := a.gateway(ctx, &route{})
	if err != nil {
		return nil, err
	}
	vars := map[string]string{"EGRESS_API": up.API, "DISCOVERY_TOKEN": up.Token, "EGRESS_GATEWAY": gateway.url.String()}
	if !up.Serves() {
		vars["KUBECONFIG"] = dir.Kubeconfig()
	}
	if up.Site != "" {
		vars["ORIGIN"] = up.Site
		vars["HTTPS_ORIGIN"] = up.HTTPSSite
		vars["HTTPS_ORIGIN_CA"] = dir.DemoCertificate()
		vars["ROTATING_VENDOR"] = up.RotatingVendor
	}
	return vars, nil
}

func (a *app) principalVariables(up *standalone.Running, name string) (map[string]string, error) {
	token, err := tokenOf(a, name)
	if err != nil {
		return nil, err
	}
	vars := map[string]string{"EGRESS_API": up.API, "DISCOVERY_TOKEN": token}
	if up.Public == nil {
		fmt.Fprintln(a.notes, "For another machine, start the installation with --public-host.")
		return vars, nil
	}
	vars["EGRESS_API"] = up.Public.API
	pin, err := up.Public.Pin()
	if pin != "" {
		vars[envPin] = pin
	}
	return vars, err
}
