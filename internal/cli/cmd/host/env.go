package host

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/spf13/cobra"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmdline"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/principals"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/route"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/standalone"
)

// EnvOptions are the inputs of epx env.
type EnvOptions struct {
	*factory.Factory
	// as is empty for the administrator.
	as string
}

// NewEnv returns the command epx env.
func NewEnv(f *factory.Factory) *cobra.Command {
	o := &EnvOptions{Factory: f}
	cmd := &cobra.Command{
		Use:   "env",
		Short: "Print the variables that lead other programs to epx serve or epx up",
		Long: `Print EGRESS_API, DISCOVERY_TOKEN, EGRESS_GATEWAY and, for epx up, KUBECONFIG.
EGRESS_GATEWAY is a proxy URL with credentials. A demo adds ORIGIN, its site,
HTTPS_ORIGIN, the same site with HTTPS, HTTPS_ORIGIN_CA, its certificate, and
ROTATING_VENDOR, the endpoint of a mock vendor.

With --as, it prints what epx needs on another machine: EGRESS_API, that
principal's DISCOVERY_TOKEN, and ` + factory.EnvPin + ` unless the certificate of
--public-host is from a public authority.`,
		Example: `  eval "$(epx env)"
  epx env --as alice`,
		Args: cmdline.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error { return runEnv(cmd.Context(), o) },
	}

	cmd.Flags().StringVar(&o.as, "as", "", "print the variables of the principal `NAME` of epx create token")
	return cmd
}

func runEnv(ctx context.Context, o *EnvOptions) error {
	dir, err := o.Installation.Dir()
	if err != nil {
		return err
	}

	up, err := dir.Running()
	if err != nil {
		return err
	}

	in := o.Installation.Pin(dir)
	var vars map[string]string
	if o.as != "" {
		vars, err = principalVariables(o.With(in), up, o.as)
	} else {
		vars, err = administratorVariables(ctx, in, dir, up)
	}

	if err != nil {
		return err
	}

	w := o.Out
	return o.Print(vars, func() {
		for _, name := range slices.Sorted(maps.Keys(vars)) {
			fmt.Fprintf(w, "export %s=%s\n", name, output.ShellQuote(vars[name]))
		}
	})
}

func administratorVariables(
	ctx context.Context, in *factory.Installation, dir standalone.Dir, up *standalone.Running,
) (map[string]string, error) {
	gateway, err := route.Find(ctx, in, &route.Flags{})
	if err != nil {
		return nil, err
	}

	vars := map[string]string{"EGRESS_API": up.API, "DISCOVERY_TOKEN": up.Token, "EGRESS_GATEWAY": gateway.URL.String()}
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

func principalVariables(f *factory.Factory, up *standalone.Running, name string) (map[string]string, error) {
	stored, err := principals.Open(f.Installation)
	if err != nil {
		return nil, err
	}

	token, err := stored.Token(name)
	if err != nil {
		return nil, err
	}

	vars := map[string]string{"EGRESS_API": up.API, "DISCOVERY_TOKEN": token}
	if up.Public == nil {
		fmt.Fprintln(f.Notes, "For another machine, start the installation with --public-host.")
		return vars, nil
	}

	vars["EGRESS_API"] = up.Public.API
	pin, err := up.Public.Pin()
	if pin != "" {
		vars[factory.EnvPin] = pin
	}
	return vars, err
}
