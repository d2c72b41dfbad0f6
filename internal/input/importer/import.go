// Package importer applies a vendor's proxy list as External Proxies and their Secrets.
//
// A run reads the whole list, compares it with the cluster, has the API server validate the
// changes, and only then writes: Secrets first and deletions last. It keeps no state outside those
// objects, so running it again completes an interrupted run.
//
// A List (list.go) repeats that for epx up, or keeps the objects in memory for epx run and epx serve.
package importer

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/pflag"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/internal/input/change"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/proxylist"
)

// Env is what an Import needs from epx.
type Env struct {
	// Kube connects to Kubernetes (no client-side rate limit, scheme with core/v1 and v1alpha1) and
	// returns the namespace to work in. A dry run with -o json or yaml must not call it.
	Kube func(context.Context) (client.Client, string, error)
	// SavedImports returns those of the epx up that the command is meant for. Otherwise it returns
	// nil, and why --refresh does not work. The field can be nil.
	SavedImports func() (SavedImports, error)
	// Output is "", "json" or "yaml".
	Output         string
	Stdin          io.Reader
	Stdout, Stderr io.Writer
}

// Import is one run of epx import.
type Import struct{ o options }

// Register adds the flags that describe the import.
func (i *Import) Register(set *pflag.FlagSet) { i.o.register(set) }

// Run imports the list that args names, or the list at EnvURL if args is empty. Its errors for
// wrong flags and bad list content have a method ExitCode that returns 2.
func (i *Import) Run(ctx context.Context, env Env, args []string) error {
	o, out := &i.o, printer{env.Stdout, env.Output}
	parseOnly := o.dryRun && out.format != ""
	var imports SavedImports
	whyNot := invalidf("--refresh needs epx up")
	if env.SavedImports != nil {
		imports, whyNot = env.SavedImports()
	}
	if o.refresh > 0 && imports == nil && !parseOnly {
		return whyNot
	}

	stderr := env.Stderr
	list, err := o.readFirst(ctx, env.Stdin, stderr, args, parseOnly)
	if err != nil {
		return err
	}

	entries := list.entries
	if parseOnly {
		notify(stderr, sizeNotice(len(entries)))
		return out.entries(entries, o.showSecrets)
	}

	kube, namespace, err := env.Kube(ctx)
	if err != nil {
		return err
	}
	if err := o.importEntries(ctx, &cluster{kube, namespace, stderr}, entries, out); err != nil ||
		imports == nil || o.dryRun {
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

	if !o.force {
		err = c.checkLosses(ctx, p, len(current.proxies), o.settings.Attributes)
	}
	if err == nil {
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
