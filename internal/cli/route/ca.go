package route

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/authority"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/filewatch"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

var errNoCA = exit.Unreachablef("the operator has no CA for inspection; set inspection.enabled in the Helm chart, " +
	"add the kustomize component inspection, or start it with --inspect-ca-cert-file and --inspect-ca-key-file")

// CASource holds the flag that says from where the CA is accepted.
type CASource struct{ AllowHTTP bool }

// Register adds the flags to cmd.
func (s *CASource) Register(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&s.AllowHTTP, "inspect-allow-http", false, "accept the CA from another host over plain HTTP")
}

// EnvCAFile names a file with the CA of an API that is reached over plain HTTP.
const EnvCAFile = "EGRESS_INSPECTION_CA_FILE"

// Accept returns the CA of access as PEM text, unless somebody on the network could have replaced it.
// In that case it returns the CA in the file of EnvCAFile, if there is one.
func (s CASource) Accept(from *factory.API, access client.Access) ([]byte, error) {
	if access.CACertificate == "" {
		return nil, errNoCA
	}
	if !from.TamperProof && !s.AllowHTTP {
		if path := os.Getenv(EnvCAFile); path != "" {
			return readCA(path)
		}
		return nil, exit.Usagef("the CA came from %s over plain HTTP, where anyone on the path could replace it; "+
			"use an https URL or a port-forward, or pass --inspect-allow-http", from.Where)
	}

	certificates, err := authority.ParseCertificates([]byte(access.CACertificate))
	if err != nil {
		return nil, fmt.Errorf("the API's caCertificate %w", err)
	}
	return authority.Encode(certificates), nil
}

func readCA(path string) ([]byte, error) {
	text, err := filewatch.Read(path, 1<<20)
	if err != nil {
		return nil, exit.Usagef("%s: %w; in a Pod, mount the team's ConfigMap there", EnvCAFile, err)
	}

	certificates, err := authority.ParseCertificates(text)
	if err != nil {
		return nil, exit.Usagef("%s: %s %w", EnvCAFile, path, err)
	}
	return authority.Encode(certificates), nil
}

// FetchCA returns the CA of an installation as PEM text, if source accepts it.
func FetchCA(ctx context.Context, in *factory.Installation, source CASource) ([]byte, error) {
	c, err := in.API(ctx)
	if err != nil {
		return nil, err
	}

	access, err := c.Access(ctx)
	if errors.Is(err, client.ErrNotFound) {
		return nil, errNoGateway
	} else if err != nil {
		return nil, err
	}
	return source.Accept(c, access)
}

// CheckCADates returns an error if clients on this host would reject every inspected response.
func CheckCADates(published string, now time.Time) error {
	all, _ := authority.ParseCertificates([]byte(published))
	if len(all) == 0 || slices.ContainsFunc(all, func(c *x509.Certificate) bool {
		return !now.Before(c.NotBefore) && now.Before(c.NotAfter)
	}) {
		return nil
	}
	return fmt.Errorf("inspection fails, because its CA is valid only from %s to %s; check this host's clock, and then restart epx up or epx serve, or renew a CA of your own",
		all[0].NotBefore.Format(time.RFC3339), all[0].NotAfter.Format(time.RFC3339))
}
