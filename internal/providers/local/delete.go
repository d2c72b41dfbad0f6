package local

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/instancelock"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/calllog"
)

// stopGrace is how long a process may take to exit after SIGTERM before it is killed. It includes
// the proxy's own shutdown grace period of one second.
const stopGrace = 1500 * time.Millisecond

// Delete stops the process of the creation attempt that ref names, with SIGKILL if necessary, and
// removes the instance's files. It returns when the process and the files are gone, or with an
// error after five seconds.
func (p *Provider) Delete(ctx context.Context, ref provider.Ref) error {
	ctx = p.calling(ctx, "delete", ref.ID)
	return calllog.Outcome(logger(ctx), p.delete(ctx, ref))
}

func (p *Provider) delete(ctx context.Context, ref provider.Ref) error {
	const op = "delete"
	name, err := p.nameOf(op, ref.ID)
	if err != nil {
		return err
	}

	ctx, cancel := p.bound(ctx)
	defer cancel()

	r, gone, err := p.target(ctx, name, ref)
	if gone || err != nil {
		return err
	}

	p.step("found")
	// Stopping the process may take a second, so it is done without the exclusive directory lock,
	// which would block other calls.
	if err := hostCall(ctx, "stop", func() error { return p.stop(ctx, r) }); err != nil {
		return p.fail(op, ref.ID, err)
	}

	p.step("stopped")
	unlock, err := p.lockDir(ctx, unix.LOCK_EX)
	if err != nil {
		return p.fail(op, ref.ID, err)
	}
	defer unlock()

	if err := p.unlink(r); err != nil {
		return p.fail(op, ref.ID, err)
	}
	if err := p.sweep(); err != nil {
		return p.fail(op, ref.ID, err)
	}
	return nil
}

// target reads the state file of the instance to delete. gone is true if the file belongs to a
// different attempt or identity than ref. If there is no file, r has only its Name set and gone is
// false, because leftover files may still need to be removed.
func (p *Provider) target(ctx context.Context, name string, ref provider.Ref) (r record, gone bool, err error) {
	const op = "delete"
	unlock, err := p.lockDir(ctx, unix.LOCK_SH)
	if err != nil {
		return r, false, p.fail(op, ref.ID, err)
	}
	defer unlock()

	r, err = p.read(name)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return record{Name: name}, false, nil
	case err != nil:
		return r, false, p.fail(op, ref.ID, err)
	}

	if err := p.owner.Foreign(r.Marks, ref.UID); err != nil {
		return r, false, provider.Wrap(provider.ErrConflict, op, p.name, ref.ID, err)
	}
	return r, r.Marks.Attempt != ref.Attempt || (ref.Identity != "" && ref.Identity != r.Identity), nil
}

// stop terminates the process of instance r, first with SIGTERM and then with SIGKILL, and waits
// until it has exited.
func (p *Provider) stop(ctx context.Context, r record) error {
	ended := func() bool {
		h, err := p.holding(r)
		return err == nil && h.pid == 0 && !h.ending
	}

	if err := p.signal(r, syscall.SIGTERM); err != nil {
		return err
	}

	grace, cancel := context.WithTimeout(ctx, stopGrace)
	defer cancel()

	if await(grace, ended) {
		return nil
	}
	if err := p.signal(r, syscall.SIGKILL); err != nil {
		return err
	}
	if !await(ctx, ended) {
		return fmt.Errorf("the process has not exited yet: %w", context.Cause(ctx))
	}
	return nil
}

// signal sends sig to the process of instance r, if it is running. It never signals another process
// that has locked the state file.
func (p *Provider) signal(r record, sig syscall.Signal) error {
	h, err := p.holding(r)
	switch {
	case err != nil:
		return err
	case h.stranger != "":
		return fmt.Errorf("the record is locked by %s, which the operator will not stop", h.stranger)
	case h.pid == 0:
		return nil
	}

	// Guard against pid reuse: first get a process handle, which on Linux refers to exactly this
	// process, and then check again that the same pid still holds the lock on the state file.
	proc, err := os.FindProcess(h.pid)
	if err != nil {
		return err
	}
	defer proc.Release() //nolint:errcheck // a failure to release the handle cannot be handled

	if again, err := p.holding(r); err != nil || again != h {
		return err // The process has just exited, which the caller notices when it polls.
	}
	if err := proc.Signal(sig); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return fmt.Errorf("stopping process %d: %w", h.pid, err)
	}
	p.step("signalled")
	return nil
}

// holding returns who holds the lock on r's state file. It returns the zero hold if the file is
// gone or now belongs to another instance.
func (p *Provider) holding(r record) (hold, error) {
	now, err := p.read(r.Name)
	if errors.Is(err, fs.ErrNotExist) || (err == nil && now.Identity != r.Identity) {
		return hold{}, nil
	}
	if err != nil {
		return hold{}, err
	}

	h, err := p.holder(r.Name)
	if errors.Is(err, fs.ErrNotExist) {
		return hold{}, nil
	}
	return h, err
}

// unlink removes the files of r. It first takes the lock on the state file, so that a proxy process
// that has started but not yet locked the file finds it locked or missing, and exits.
func (p *Provider) unlink(r record) error {
	now, err := p.read(r.Name)
	if errors.Is(err, fs.ErrNotExist) || (err == nil && now.Identity != r.Identity) {
		return nil
	}
	if err != nil {
		return err
	}

	f, err := p.folder.OpenFile(r.Name+recordSuffix, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer f.Close() //nolint:errcheck // the file is only locked, not written

	release, err := instancelock.TryTake(f)
	if err != nil {
		return fmt.Errorf("the record is still locked: %w", err)
	}
	p.history.use(p.folder, r.Exit)
	return errors.Join(p.remove(r.Name), release())
}
