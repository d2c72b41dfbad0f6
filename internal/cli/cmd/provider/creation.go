package provider

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/standalone"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/yamledit"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/filewatch"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/providersetup"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/catalog"
)

// creation is one run of the command.
type creation struct {
	*CreateOptions
	host standalone.Dir
}

// change is a provider that is complete but not saved yet.
type change struct {
	document
	entry entry
	cloud *catalog.Cloud
	// source names the origin of new credentials. secret is the content of their file, and nil if
	// no file is to be written.
	source string
	secret []byte
	// move says what takes the provider to another account, project, region or endpoint, and is
	// empty if it stays.
	move string
}

// differs reports whether the change gives a key of the provider's block another value.
func (c change) differs(key string) bool {
	return blockOf(c.old).Text(key) != blockOf(c.entry).Text(key)
}

// placement returns the flag that epx create pool needs for this provider, with an example.
func (c change) placement() string {
	place := c.cloud.ExamplePlace(blockOf(c.entry))
	if c.cloud.Zonal {
		return "--zone " + place
	}
	return "--region " + place
}

func (r *creation) note(format string, args ...any) {
	fmt.Fprintln(r.Notes, output.Printable(fmt.Sprintf(format, args...), ""))
}

func (r *creation) create(ctx context.Context) error {
	if r.dryRun {
		return r.preview(ctx)
	}

	unlock, err := r.host.LockProviders(ctx, r.Notes)
	if err != nil {
		return err
	}
	defer unlock()

	kube, err := kubeIfRunning(ctx, r.Installation.Pin(r.host))
	if err != nil {
		return err
	}

	c, err := r.prepare(ctx, kube == nil && r.host.Used())
	if err != nil {
		return err
	}

	// Of the old and the new credentials, those that the file names in the end stay.
	path := blockOf(c.entry).Text(c.cloud.Setup.FileKey)
	defer r.host.RemoveUnusedCredentials(blockOf(c.old).Text(c.cloud.Setup.FileKey))
	defer r.host.RemoveUnusedCredentials(path)

	if c.secret != nil {
		if err := r.host.WriteCredentials(path, c.secret); err != nil {
			return err
		}
	}

	checked, err := r.ask(ctx, c, providersetup.Request{Step: providersetup.Check})
	if err != nil {
		return err
	}
	if kube == nil { // Otherwise the operator's own check has the same warnings.
		r.notes(checked.Notes)
	}
	return r.save(ctx, kube, c)
}

func (r *creation) preview(ctx context.Context) error {
	c, err := r.prepare(ctx, false)
	if err != nil {
		return err
	}
	if _, err := r.ask(ctx, c, providersetup.Request{Step: providersetup.Check, DryRun: true}); err != nil {
		return err
	}
	return r.Print(c.entry, func() { fmt.Fprint(r.Out, yamledit.Format([]any{map[string]any(c.entry)})) })
}

// prepare completes the provider. With keepScope, instances may exist and no operator runs that
// could protect them.
func (r *creation) prepare(ctx context.Context, keepScope bool) (c change, err error) {
	data, err := r.host.ReadProviders(ctx)
	if err != nil {
		return c, err
	}
	if c.document, err = readDocument(data, r.name); err != nil {
		return c, exit.Usagef("%s: %w", r.host.Providers(), err)
	}

	t, err := r.typeOf(c.old)
	if err != nil {
		return c, err
	}

	c.cloud = t.Cloud
	in := catalog.Input{Getenv: os.Getenv, Flags: r.cloudFlags, IsNew: c.old == nil}
	a, err := c.cloud.Setup.Read(in)
	if err != nil {
		return c, exit.WithCode(exit.Invalid, err)
	}

	c.source = a.Source
	if c.entry, err = r.draft(c.old, t, in, a); err != nil {
		return c, err
	}

	keepScope = keepScope && c.old != nil
	// Credentials that are only left over in the shell must neither move the provider nor write to
	// their account.
	unasked := c.old != nil && r.kind == ""
	discovery := a.Discovery
	discovery.Step = providersetup.Discover
	discovery.DryRun = r.dryRun || keepScope || unasked

	found, err := r.ask(ctx, c, discovery)
	if err != nil {
		return c, err
	}

	maps.Copy(blockOf(c.entry), found.Keys)
	if c.old != nil && (c.differs("endpoint") || slices.ContainsFunc(c.cloud.Setup.ScopeKeys, c.differs)) {
		c.move = fmt.Sprintf("with %s, the provider %s moves to another account, project, region or endpoint",
			r.causes(c), r.name)
	}

	switch {
	case c.move != "" && unasked:
		return c, exit.Usagef("%s; pass --type %s if you mean that\nThe providers file is unchanged.", c.move, t.Name)
	case c.move != "" && keepScope:
		return c, fmt.Errorf("%s, and would lose any VMs that it has; start epx up and repeat the command, or choose another name", c.move)
	}

	r.notes(found.Notes)
	if c.move != "" {
		r.note("Warning: %s.", c.move)
	}
	c.secret = r.useCredentials(c, in, a, found.Credentials)
	return c, nil
}

// causes names the variables and flags that can have moved the provider.
func (r *creation) causes(c change) string {
	var causes []string
	if c.source != "" {
		causes = append(causes, c.source)
	}
	if c.differs("endpoint") {
		causes = append(causes, c.cloud.Setup.EndpointVariable)
	}

	for _, key := range c.cloud.Setup.ScopeKeys {
		if len(r.cloudFlags[key]) > 0 && c.differs(key) {
			causes = append(causes, "--"+key)
		}
	}
	return cmp.Or(strings.Join(causes, " and "), "the stored credentials")
}

// useCredentials makes the provider refer to the credentials of a, if it has any. It returns the
// content of the file to write for them.
func (r *creation) useCredentials(
	c change, in catalog.Input, a catalog.Account, found providersetup.Credentials,
) []byte {
	if a.Source == "" {
		return nil
	}

	setup := c.cloud.Setup
	block := blockOf(c.entry)
	file := a.File
	if setup.UseCredentials != nil {
		var notes []string
		file, notes = setup.UseCredentials(block, in, a, found)
		r.notes(notes)
	}

	if file == nil {
		return nil
	}
	if stored, err := filewatch.Read(block.Text(setup.FileKey), catalog.MaxCredentialsFile); err == nil &&
		bytes.Equal(stored, file) {
		return nil
	}

	block[setup.FileKey] = r.host.NewCredentialsPath(r.name)
	r.note("Using the credentials from %s.", a.Source)
	return file
}

// ask has the operator's program run a step for the provider as it is so far.
func (r *creation) ask(
	ctx context.Context, c change, req providersetup.Request,
) (resp providersetup.Response, err error) {
	req.Name = r.name
	if req.File, err = c.with(c.entry); err != nil {
		return resp, exit.Usagef("%s: %w", r.host.Providers(), err)
	}

	limited, cancel := context.WithTimeout(ctx, r.timeout)
	defer cancel()

	resp, err = r.host.SetUpProvider(limited, req)
	switch {
	case ctx.Err() != nil:
		return resp, ctx.Err()
	case err != nil && limited.Err() != nil:
		return resp, fmt.Errorf("the cloud did not respond within %s, so the providers file is unchanged", r.timeout)
	case resp.Invalid:
		return resp, exit.Usagef("%s\n%s is unchanged.", resp.Error, r.host.Providers())
	case resp.Error != "" && c.source == "":
		return resp, fmt.Errorf("with the stored credentials: %s\nThe providers file is unchanged. To replace the credentials, set %s.",
			resp.Error, c.cloud.Setup.CredentialsVariable)
	case resp.Error != "":
		return resp, fmt.Errorf("with %s: %s\nThe providers file is unchanged.", c.source, resp.Error)
	}
	return resp, err
}

func (r *creation) notes(notes []string) {
	for _, note := range notes {
		r.note("%s", note)
	}
}

// save writes the file, and restores it unless a running operator accepts the provider. kube is nil
// if none runs.
func (r *creation) save(ctx context.Context, kube client.Client, c change) error {
	after, err := c.with(c.entry)
	if err != nil {
		return err
	}

	w := watch{kube: kube, name: r.name, changed: !bytes.Equal(after, c.data)}
	if kube != nil {
		if w.before, err = w.read(ctx); err != nil {
			return err
		}
	}

	if err := r.host.ReplaceProviders(c.data, after); err != nil {
		return err
	}
	if kube == nil {
		return r.report(c, w.changed, nil)
	}

	r.note("Waiting for the operator.")
	ready, err := w.accepted(ctx, r.timeout)
	if err == nil {
		return r.report(c, w.changed, ready)
	}
	if c.move != "" && ctx.Err() == nil {
		err = fmt.Errorf("%s, but %w", c.move, err)
	}

	if undo := r.host.ReplaceProviders(after, c.data); undo != nil {
		return errors.Join(err, fmt.Errorf("the providers file could not be restored: %w", undo))
	}
	return fmt.Errorf("%w\nThe providers file is as it was.", err)
}
