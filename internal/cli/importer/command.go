// Package importer implements epx import, which applies a vendor's proxy list as External Proxies and their Secrets.
//
// A run reads the whole list, compares it with the cluster, has the API server validate the changes, and only then writes: Secrets
// first and deletions last. It keeps no state outside those objects, so running it again completes an interrupted run.
//
// A List (list.go) repeats that for epx up, or keeps the objects in memory for epx run and epx serve.
package importer

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/change"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/proxylist"
)

// Env is what the command needs from epx.
type Env struct {
	// Kube connects to Kubernetes (no client-side rate limit, scheme with core/v1 and v1alpha1) and returns the namespace to work
	// in. A dry run with -o json or yaml must not call it.
	Kube func(context.Context) (client.Client, string, error)
	// SavedImports returns those of the epx up that the command is meant for. Otherwise it returns nil, and why --refresh does not work.
	// The field can be nil.
	SavedImports func() (SavedImports, error)
	// Output returns "", "json" or "yaml" (the root's global -o flag).
	Output func() string
}

// Command returns the import command. Its errors for wrong flags and bad list content have a method ExitCode that returns 2.
func Command(env Env) *cobra.Command {
	var o options
	cmd := &cobra.Command{
		Use:   "import [FILE|URL|-] --source NAME",
		Short: "Import a vendor's proxy list as External Proxies",
		Long: `Import a proxy list from a file, a URL or standard input. Each entry becomes an
External Proxy with the attribute source=NAME, and each distinct credential
becomes a Secret. The list can be lines, CSV or JSON. If any entry is invalid or
ambiguous, nothing is applied.

Importing the same list again changes nothing, and your own edits to a Proxy are
kept. Proxies that have left the list stay until you pass --prune. The tier and
the prices stay until you give others, and new entries get those of the source's
newest Proxy. A price of 0 ends the charge.

With --refresh, epx up repeats the import with all of its flags and variables,
which it keeps in the data directory. A refresh deletes a Proxy that has left the
list when it fails or has been missing three times.

These environment variables keep secrets off the command line:

  ` + envURL + `            the URL of the list, if there is no argument
  ` + envAuthorization + `  the Authorization header for the download
  ` + envCredentials + `    user:pass for entries without credentials`,
		Example: `  # Import a file
  epx import vendor.txt --source acme --attr country=de

  # See how a list is read, without a cluster
  epx import vendor.csv --dry-run -o json

  # Refresh from the vendor and delete the Proxies that have left the list
  export ` + envURL + `='https://vendor.example/list?token=...'
  epx import --source acme --prune

  # Let epx up keep the list current
  epx import --source acme --refresh 1h`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) > 1 {
				return invalidf("give one list, not %d; put a URL in quotes", len(args))
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error { return run(cmd, env, &o, args) },
	}
	cmd.SetFlagErrorFunc(func(_ *cobra.Command, err error) error { return invalidError{err} })
	o.register(cmd)
	return cmd
}

func run(cmd *cobra.Command, env Env, o *options, args []string) error {
	ctx, out := cmd.Context(), printer{cmd.OutOrStdout(), env.Output()}
	parseOnly := o.dryRun && out.format != ""
	var imports SavedImports
	whyNot := invalidf("--refresh needs epx up")
	if env.SavedImports != nil {
		imports, whyNot = env.SavedImports()
	}
	if o.refresh > 0 && imports == nil && !parseOnly {
		return whyNot
	}
	stderr := cmd.ErrOrStderr()
	entries, err := o.readFirst(cmd, args, parseOnly)
	if err != nil {
		return err
	}
	if parseOnly {
		notify(stderr, sizeNotice(len(entries)))
		return out.entries(entries, o.showSecrets)
	}
	kube, namespace, err := env.Kube(ctx)
	if err != nil {
		return err
	}
	if err := o.importEntries(ctx, &cluster{kube, namespace, stderr}, entries, out); err != nil || imports == nil || o.dryRun {
		return err
	}
	return o.saveOrForget(imports, namespace, stderr)
}

func (o *options) importEntries(ctx context.Context, c *cluster, entries []proxylist.Entry, out printer) error {
	current, err := c.load(ctx, o.source)
	if err != nil {
		return err
	}
	p := newPlan(o, c.namespace, current, entries)
	if len(p.createProxies) > 0 {
		notify(c.stderr, sizeNotice(current.proxyNames.Len()+len(p.createProxies)-len(p.deleteProxies)))
	}
	if len(p.deleteProxies)*2 > len(current.proxies) && !o.force {
		err = fmt.Errorf("--prune would delete %d of the %d Proxies of source %s, which is more than half; nothing was changed. Check the list, then add --force",
			len(p.deleteProxies), len(current.proxies), o.source)
	} else {
		err = c.check(ctx, p)
	}
	if err == nil {
		change.Report(ctx, c.client, c.stderr, p.edits()...)
	}
	if o.dryRun {
		return errors.Join(out.plan(p), err)
	}
	if err != nil {
		return err
	}
	if err := c.apply(ctx, p); err != nil {
		return fmt.Errorf("the import is incomplete; run it again to finish: %w", err)
	}
	return out.summary(p)
}

// invalidError is a wrong flag value or bad list content.
type invalidError struct{ error }

func (e invalidError) Unwrap() error { return e.error }

// ExitCode is the exit code of epx for this error.
func (invalidError) ExitCode() int { return 2 }

func invalidf(format string, args ...any) error { return invalidError{fmt.Errorf(format, args...)} }
