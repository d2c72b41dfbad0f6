package local

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"golang.org/x/sys/unix"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/calllog"
)

// maxCredentials is the maximum combined length of the user name and password, in bytes.
// egress-proxy reads 4096 bytes, which include the colon and the newline.
const maxCredentials = 4096 - 2

// UpdateCredentials replaces the credentials file, which the proxy process reloads within a second
// or two. It fails with ErrPermanent if the instance was created without credentials.
func (p *Provider) UpdateCredentials(ctx context.Context, ref provider.Ref, creds provider.Credentials) error {
	ctx = p.calling(ctx, "updatecredentials", ref.ID)
	return calllog.Outcome(logger(ctx), p.updateCredentials(ctx, ref, creds))
}

func (p *Provider) updateCredentials(ctx context.Context, ref provider.Ref, creds provider.Credentials) error {
	const op = "updatecredentials"
	name, err := p.nameOf(op, ref.ID)
	if err != nil {
		return err
	}
	if err := checkCredentials(creds); err != nil {
		return provider.Wrap(provider.ErrPermanent, op, p.name, ref.ID, err)
	}

	// Read the clock before the state file. Otherwise a Create that completes between the two reads
	// could be reported as ErrNotFound.
	passed := p.window.Passed(ref)
	ctx, cancel := p.bound(ctx)
	defer cancel()

	unlock, err := p.lockDir(ctx, unix.LOCK_EX)
	if err != nil {
		return p.fail(op, ref.ID, err)
	}
	defer unlock()

	found, err := p.read(name)
	if errors.Is(err, fs.ErrNotExist) && passed {
		return provider.Wrap(provider.ErrNotFound, op, p.name, ref.ID, nil)
	}
	if err != nil {
		return p.fail(op, ref.ID, err)
	}
	if err := p.sameAttempt(op, ref, ref.UID, found); err != nil {
		return err
	}
	if !found.Authenticated {
		return provider.Wrap(provider.ErrPermanent, op, p.name, ref.ID,
			errors.New("the instance was created without credentials")).
			WithReason(provider.ReasonCreatedWithoutCredentials)
	}

	if err := p.writeAuth(name, creds); err != nil {
		return p.fail(op, ref.ID, err)
	}
	return nil
}

// checkCredentials rejects credentials that egress-proxy would not load, because a running proxy would
// silently keep the old credentials. The errors contain neither the user name nor the password.
func checkCredentials(c provider.Credentials) error {
	if err := c.Check(); err != nil {
		return err
	}
	if size := len(c.Username) + len(c.Password); size > maxCredentials {
		return fmt.Errorf("spec.auth: user name and password have %d bytes, at most %d are allowed",
			size, maxCredentials)
	}
	return nil
}
