package provider

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"strings"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/standalone"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/yamledit"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/filewatch"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/providersetup"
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
	cloud cloud
	// source names the origin of new credentials. secret is the content of their file, and nil if no file is to be written.
	source string
	secret []byte
	// move says what takes the provider to another account, project, region or endpoint, and is empty if it stays.
	move string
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
	path := c.entry.block().text(c.cloud.fileKey)
	defer r.host.RemoveUnusedCredentials(c.old.block().text(c.cloud.fileKey))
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
		r.notes(checked)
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

// prepare completes the provider. With keepScope, instances may exist and no operator runs that could protect them.
func (r *creation) prepare(ctx context.Context, keepScope bool) (c change, err error) {
	data, err := r.host.ReadProviders(ctx)
	if err != nil {
		return c, err
	}
	if c.document, err = readDocument(data, r.name); err != nil {
		return c, exit.Usagef("%s: %w", r.host.Providers(), err)
	}
	kind, err := r.kindOf(c.old)
	if err != nil {
		return c, err
	}
	c.cloud = clouds[kind]
	if r.attachedAccount {
		c.cloud.read = readAttachedAccount
	}
	a, err := c.cloud.read(os.Getenv, c.old == nil)
	if err != nil {
		return c, err
	}
	c.source = a.source
	if c.entry, err = r.draft(c.old, kind, a); err != nil {
		return c, err
	}
	keepScope = keepScope && c.old != nil
	// Credentials that are only left over in the shell must neither move the provider nor write to their account.
	unasked := c.old != nil && r.kind == ""
	found, err := r.ask(ctx, c, providersetup.Request{
		Step: providersetup.Discover, Credentials: a.credentials, Profile: a.profile, Subnets: r.subnets, DryRun: r.dryRun || keepScope || unasked,
	})
	if err != nil {
		return c, err
	}
	maps.Copy(c.entry.block(), found.Keys)
	if c.old != nil && !sameScope(c.old, c.entry) {
		c.move = fmt.Sprintf("with %s, the provider %s moves to another account, project, region or endpoint", r.causes(c), r.name)
	}
	switch {
	case c.move != "" && unasked:
		return c, exit.Usagef("%s; pass --type %s if you mean that\nThe providers file is unchanged.", c.move, kind)
	case c.move != "" && keepScope:
		return c, fmt.Errorf("%s, and would lose any VMs that it has; start epx up and repeat the command, or choose another name", c.move)
	}
	r.notes(found)
	if c.move != "" {
		r.note("Warning: %s.", c.move)
	}
	if found.Credentials.KeyID != "" {
		a.file = awsFile(found.Credentials)
	}
	c.secret = r.useCredentials(c.entry.block(), c.cloud.fileKey, a)
	return c, nil
}

// causes names the variables and flags that can have moved the provider.
func (r *creation) causes(c change) string {
	var causes []string
	differs := func(key string) bool { return c.old.block().text(key) != c.entry.block().text(key) }
	if c.source != "" {
		causes = append(causes, c.source)
	}
	if differs("endpoint") {
		causes = append(causes, c.cloud.endpointVariable)
	}
	if r.region != "" && differs("region") {
		causes = append(causes, "--region")
	}
	if r.project != "" && differs("project") {
		causes = append(causes, "--project")
	}
	return cmp.Or(strings.Join(causes, " and "), "the stored credentials")
}

// useCredentials makes block refer to the credentials of a, if it has any. It returns the content of the file to write for them.
func (r *creation) useCredentials(block entry, fileKey string, a account) []byte {
	if a.source == "" {
		return nil
	}
	delete(block, "anonymous")
	if a.attached {
		delete(block, fileKey)
		r.note("Using the service account that is attached to this host.")
		return nil
	}
	if a.login != "" {
		block[fileKey] = a.login
		r.note("Using the login in %s.", a.login)
		r.note("Warning: this login can expire within hours, and the operator then cannot delete VMs until you renew it with %s. "+
			"For unattended use, prefer --attached-account or a service account key.", googleLogin)
		return nil
	}
	if a.file == nil {
		delete(block, fileKey)
		block["profile"] = a.profile
		r.note("The credentials of %s are temporary, so the operator uses the profile itself. Keep it logged in while VMs exist.", a.source)
		if variables(os.Getenv).first("AWS_CONFIG_FILE", "AWS_SHARED_CREDENTIALS_FILE") != "" {
			r.note("Warning: epx up needs the same AWS_CONFIG_FILE and AWS_SHARED_CREDENTIALS_FILE to find it.")
		}
		return nil
	}
	delete(block, "profile")
	if a.credentials.KeyID != "" && a.credentials.Token != "" {
		r.note("Warning: AWS_SESSION_TOKEN expires, and the operator then cannot delete VMs until you repeat this command. Prefer AWS_PROFILE or a permanent key.")
	}
	if stored, err := filewatch.Read(block.text(fileKey), maxKeyFile); err == nil && bytes.Equal(stored, a.file) {
		return nil
	}
	block[fileKey] = r.host.NewCredentialsPath(r.name)
	r.note("Using the credentials from %s.", a.source)
	return a.file
}

// ask has the operator's program run a step for the provider as it is so far.
func (r *creation) ask(ctx context.Context, c change, req providersetup.Request) (resp providersetup.Response, err error) {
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
		return resp, fmt.Errorf("with the stored credentials: %s\nThe providers file is unchanged. To replace the credentials, set %s.", resp.Error, c.cloud.variable)
	case resp.Error != "":
		return resp, fmt.Errorf("with %s: %s\nThe providers file is unchanged.", c.source, resp.Error)
	}
	return resp, err
}

func (r *creation) notes(resp providersetup.Response) {
	for _, note := range resp.Notes {
		r.note("%s", note)
	}
}

// save writes the file, and restores it unless a running operator accepts the provider. kube is nil if none runs.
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
