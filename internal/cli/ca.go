package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"runtime"

	"github.com/spf13/cobra"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/through"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/authority"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

var errNoCA = unreachablef("the operator has no CA for inspection; set inspection.enabled in the Helm chart, " +
	"add the kustomize component inspection, or start it with --inspect-ca-cert-file and --inspect-ca-key-file")

// caSource holds the flag that says from where the CA is accepted.
type caSource struct{ allowHTTP bool }

func (s *caSource) register(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&s.allowHTTP, "inspect-allow-http", false, "accept the CA from another host over plain HTTP")
}

// accept returns the CA of access as PEM text, unless somebody on the network could have replaced it.
func (s caSource) accept(from *api, access client.Access) ([]byte, error) {
	if access.CACertificate == "" {
		return nil, errNoCA
	}
	if !from.tamperProof && !s.allowHTTP {
		return nil, usagef("the CA came from %s over plain HTTP, where anyone on the path could replace it; "+
			"use an https URL or a port-forward, or pass --inspect-allow-http", from.where)
	}
	certificates, err := authority.ParseCertificates([]byte(access.CACertificate))
	if err != nil {
		return nil, fmt.Errorf("the API's caCertificate %w", err)
	}
	return authority.Encode(certificates), nil
}

// tamperProof reports whether responses from a URL are encrypted or cross no network.
func tamperProof(u *url.URL) bool {
	address, err := netip.ParseAddr(u.Hostname())
	return u.Scheme == "https" || u.Hostname() == "localhost" || err == nil && address.IsLoopback()
}

func (a *app) caCommand() *cobra.Command {
	var source caSource
	cmd := &cobra.Command{
		Use:   "ca",
		Short: "Print the CA certificate for inspection",
		Long: `Print the PEM certificates that a client must trust when it uses --inspect. Give
them only to crawlers, and never add them to a system's trust store: the
operator and its gateways can impersonate any site to a client that trusts them.`,
		Example: `  epx ca > ca.pem
  curl --cacert ca.pem -x "$(epx url --inspect)" https://shop.example/`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			ca, err := a.ca(cmd.Context(), source)
			if err != nil {
				return err
			}
			w := cmd.OutOrStdout()
			return a.print(w, map[string]string{"caCertificate": string(ca)}, func() { fmt.Fprintf(w, "%s", ca) })
		},
	}
	source.register(cmd)
	return cmd
}

func (a *app) ca(ctx context.Context, source caSource) ([]byte, error) {
	c, err := a.api(ctx)
	if err != nil {
		return nil, err
	}
	access, err := c.Access(ctx)
	if errors.Is(err, client.ErrNotFound) {
		return nil, errNoGateway
	} else if err != nil {
		return nil, err
	}
	return source.accept(c, access)
}

// setTrustVariables makes the command of epx run trust the CA.
func (a *app) setTrustVariables(g *gateway, source caSource) error {
	ca, err := source.accept(g.api, g.access)
	if err != nil {
		return err
	}
	const failure = "--inspect: storing the CA bundle: %w; set %s to a writable directory"
	setting := cmp.Or(map[string]string{"darwin": "HOME", "windows": "LocalAppData"}[runtime.GOOS], "XDG_CACHE_HOME or HOME")
	dir := a.trustDir
	if dir == "" {
		cache, err := os.UserCacheDir()
		if err != nil {
			return fmt.Errorf(failure, err, setting)
		}
		dir = filepath.Join(cache, "epx", "trust")
	}
	trust := through.Trust{CA: ca, Roots: through.SystemRoots(), Getenv: os.Getenv, Dir: dir}
	variables, notices, err := trust.Variables()
	if err != nil {
		return fmt.Errorf(failure, err, setting)
	}
	return a.setVariables(variables, notices)
}
