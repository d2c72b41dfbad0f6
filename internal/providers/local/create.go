package local

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/google/uuid"
	"golang.org/x/sys/unix"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/calllog"
)

// Create picks the least recently used free addresses of the pool, writes the instance's state file and
// starts the proxy process. It returns when the process listens, usually within 50 ms, and after five
// seconds at most. If the process does not start, Create removes the instance's files again.
func (p *Provider) Create(ctx context.Context, req provider.CreateRequest, ref provider.Ref) error {
	ctx = p.calling(ctx, "create", ref.ID)
	return calllog.Outcome(logger(ctx), p.create(ctx, req, ref))
}

func (p *Provider) create(ctx context.Context, req provider.CreateRequest, ref provider.Ref) error {
	const op = "create"
	if err := p.check(op, ref.ID, req); err != nil {
		return err
	}
	if planned := p.id(req.Name); planned != ref.ID {
		return provider.Wrap(provider.ErrPermanent, op, p.name, ref.ID,
			fmt.Errorf("the request now resolves to a different instance ID, %s", planned))
	}

	ctx, cancel := p.bound(ctx)
	defer cancel()

	unlock, err := p.lockDir(ctx, unix.LOCK_EX)
	if err != nil {
		return p.fail(op, ref.ID, err)
	}
	defer unlock()

	if err := p.sweep(); err != nil {
		return p.fail(op, ref.ID, err)
	}

	switch found, err := p.read(req.Name); {
	case err == nil:
		return p.sameAttempt(op, ref, req.UID, found)
	case !errors.Is(err, fs.ErrNotExist):
		return p.fail(op, ref.ID, err)
	}

	taken, err := p.all()
	if err != nil {
		return p.fail(op, ref.ID, err)
	}

	s, err := free(p.pool, taken, p.history.order(p.folder), req.Port, usableFor(ctx, req.Port))
	if err != nil {
		return p.fail(op, ref.ID, err)
	}

	logger(ctx).V(2).Info("slot", "listen", s.listen.String(), "exit", s.exit.String())
	p.step("looked")
	if err := p.window.CheckSend(p.name, ref); err != nil {
		return err
	}

	// The start must finish by the request's deadline or be aborted, because after the deadline Get
	// reports a missing instance as gone.
	ctx, late := context.WithTimeout(ctx, p.window.Deadline(ref).Sub(p.window.Clock.Now()))
	defer late()

	r := record{
		Version: recordVersion, Host: p.host, Name: req.Name,
		Identity: uuid.NewString(), CreatedAt: p.window.Clock.Now().UTC(),
		Marks: p.owner.MarksFor(req, ref), Listen: s.listen, Port: req.Port,
		Exit: s.exit, Authenticated: req.Credentials != nil,
		Encrypted: req.TLS != nil,
	}

	// Record the use now as well as in Delete, which cannot learn the exit address if the state
	// file was removed manually.
	p.history.use(p.folder, s.exit)
	if err := p.bringUp(ctx, r, req.Credentials, req.TLS); err != nil {
		return p.fail(op, ref.ID, err)
	}
	return nil
}

// bringUp writes the state file r, then the credentials and the certificate, and starts the process. If
// a later step fails, it removes the files again. The error says so if that cleanup fails too.
func (p *Provider) bringUp(ctx context.Context, r record, creds *provider.Credentials, pair *provider.KeyPair) error {
	if err := p.write(r); err != nil {
		return fmt.Errorf("writing the record: %w", err)
	}

	p.step("recorded")
	var err error
	if creds != nil {
		if err = p.writeAuth(r.Name, *creds); err != nil {
			err = fmt.Errorf("writing the credentials: %w", err)
		}
		p.step("authorized")
	}

	if err == nil && pair != nil {
		if err = p.writeKeyPair(r.Name, *pair); err != nil {
			err = fmt.Errorf("writing the certificate: %w", err)
		}
	}

	if err == nil {
		err = hostCall(ctx, "start", func() error { return p.start(ctx, r) })
	}
	if err == nil {
		return nil
	}
	if left := p.remove(r.Name); left != nil {
		return fmt.Errorf("%w; cleaning up: %w", err, left)
	}
	return err
}

// sameAttempt returns nil if the existing instance, found, belongs to the Proxy uid and to the
// creation attempt in ref. It returns ErrConflict for another owner's instance and ErrTransient for
// another attempt's instance.
func (p *Provider) sameAttempt(op string, ref provider.Ref, uid string, found record) error {
	if err := p.owner.Foreign(found.Marks, uid); err != nil {
		return provider.Wrap(provider.ErrConflict, op, p.name, ref.ID, err)
	}
	if found.Marks.Attempt != ref.Attempt {
		return provider.Wrap(provider.ErrTransient, op, p.name, ref.ID,
			fmt.Errorf("the existing instance is from attempt %d, not %d",
				found.Marks.Attempt, ref.Attempt)).WithReason(provider.ReasonAttemptMismatch)
	}
	return nil
}
