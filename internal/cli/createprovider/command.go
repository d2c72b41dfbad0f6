// Package createprovider implements epx create provider, which adds a cloud to the providers file of epx up or updates it.
//
// A run completes the provider from the cloud's responses and checks it there before it touches the file. New credentials get a new
// file, so replacing the providers file is the only step that the operator sees, and the only one to undo.
package createprovider

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/providersetup"
)

// Host is the data directory of epx up. standalone.Dir documents the methods.
type Host interface {
	Providers() string
	LockProviders(ctx context.Context, notes io.Writer) (unlock func(), err error)
	ReadProviders(ctx context.Context) ([]byte, error)
	ReplaceProviders(before, after []byte) error
	NewCredentialsPath(provider string) string
	WriteCredentials(path string, data []byte) error
	RemoveUnusedCredentials(path string)
	SetUpProvider(ctx context.Context, req providersetup.Request) (providersetup.Response, error)
	Used() bool
}

// Env is what the command needs from epx.
type Env struct {
	// Host returns an error that says what to do instead if epx is meant to use a cluster.
	Host func() (Host, error)
	// Kube connects to the API server of the host. The client is nil if epx up is not running.
	Kube func(context.Context) (client.Client, error)
	// Getenv reads an environment variable.
	Getenv func(string) string
	// Print writes value in the format of --output, or calls text without one.
	Print func(w io.Writer, value any, text func()) error
	// Printable removes control characters from a line.
	Printable func(string) string
	// Self returns the shell words that run epx with the same data directory.
	Self func() string
}

// Command returns the provider command. Its errors for wrong flags and variables have a method ExitCode that returns 2.
func Command(env Env) *cobra.Command {
	var o options
	cmd := &cobra.Command{
		Use:   "provider NAME --type TYPE --source-range ADDRESS",
		Short: "Add a cloud account to the providers file of epx up",
		Long: `Add a cloud account to the providers file of epx up. The command checks the
credentials with the cloud, copies them into the data directory, and waits until
a running operator uses the provider. If that fails, the file stays as it was.
It reads these variables:

  hetzner       HCLOUD_TOKEN, HCLOUD_ENDPOINT
  digitalocean  DIGITALOCEAN_ACCESS_TOKEN or DIGITALOCEAN_TOKEN, DIGITALOCEAN_API_URL
  aws           AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_SESSION_TOKEN, or else
                AWS_PROFILE or the default profile; AWS_REGION, AWS_ENDPOINT_URL
  gcp           GOOGLE_APPLICATION_CREDENTIALS, or else gcloud's application default
                credentials; GOOGLE_CLOUD_PROJECT, CLOUDSDK_API_ENDPOINT_OVERRIDES_COMPUTE

A Hetzner project gets an SSH key with a label that identifies it, unless it has
one. An AWS profile with temporary credentials is named instead of copied.

Running the command again updates the provider from the flags that you pass and
from the variables for credentials and endpoints. All other keys and comments stay.
Moving it to another account, project, region or endpoint needs --type.`,
		Example: `  HCLOUD_TOKEN=... epx create provider hetzner --type hetzner --source-range "$MY_ADDRESS"

  # After your address has changed
  epx create provider hetzner --source-range "$MY_ADDRESS"`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			host, err := env.Host()
			if err != nil {
				return err
			}
			if err := o.complete(args[0], cmd.Flags().Changed); err != nil {
				return err
			}
			r := run{options: o, env: env, host: host, stdout: cmd.OutOrStdout(), stderr: cmd.ErrOrStderr()}
			return r.create(cmd.Context())
		},
	}
	o.register(cmd)
	return cmd
}

// invalidError is a wrong or missing flag or variable.
type invalidError struct{ error }

func (e invalidError) Unwrap() error { return e.error }

// ExitCode is the exit code of epx for this error.
func (invalidError) ExitCode() int { return 2 }

func invalidf(format string, args ...any) error { return invalidError{fmt.Errorf(format, args...)} }
