package local

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"sync"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/message"
)

// Reasons for a failed health check that only this provider reports. They are separate because each
// needs a different fix.
const (
	CheckStateDirMissing     = "StateDirMissing"
	CheckStateDirReplaced    = "StateDirReplaced"
	CheckStateDirReadOnly    = "StateDirReadOnly"
	CheckStateDirFull        = "StateDirFull"
	CheckBinaryMissing       = "BinaryMissing"
	CheckBinaryNotExecutable = "BinaryNotExecutable"
	CheckAddressMissing      = "AddressMissing"
)

// checkError is a health check failure together with the reason to report for it.
type checkError struct {
	reason string
	err    error
}

func (e *checkError) Error() string { return e.err.Error() }
func (e *checkError) Unwrap() error { return e.err }

// Check verifies that this host can create instances: the binary is executable, the state directory
// can be locked and has free space, and the host has the pool's addresses. It returns one status,
// for the host, and creates nothing. A full pool is not a failure and shows only in the details.
// Check returns when ctx ends or after five seconds, even if the file system hangs.
func (p *Provider) Check(ctx context.Context) []provider.TargetStatus {
	ctx, cancel := p.bound(p.calling(ctx, "check", ""))
	defer cancel()

	for ctx.Err() == nil {
		l := p.inspections.join(ctx, p.look)
		select {
		case <-l.done:
		case <-ctx.Done():
		}
		if s, ok := p.inspections.leave(l); ok {
			return []provider.TargetStatus{s}
		}
	}

	return []provider.TargetStatus{{
		Target: p.host, Reason: provider.CheckTimeout, Details: map[string]string{},
		Message: "the check timed out: the state directory's file system hangs, or another process holds its lock",
	}}
}

// look runs one inspection of the host and turns the result into a health status.
func (p *Provider) look(ctx context.Context) provider.TargetStatus {
	s := provider.TargetStatus{Target: p.host, Details: map[string]string{}}
	began := time.Now()
	err := p.inspect(ctx, s.Details)
	s.Latency = time.Since(began)
	if err != nil {
		s.Reason, s.Message = checkReason(ctx, err), message.Clean(err.Error())
		logger(ctx).V(1).Info("host not ready", "reason", s.Reason, "error", s.Message)
		return s
	}

	s.Ready, s.Reason = true, provider.CheckReachable
	s.Warn(provider.ClientsWarning("allowClients", p.config.AllowClients))
	logger(ctx).V(2).Info("host ready")
	return s
}

// checkReason maps the error of a failed health check to the reason in the status.
func checkReason(ctx context.Context, err error) string {
	if e, ok := errors.AsType[*checkError](err); ok {
		return e.reason
	}

	switch {
	case ctx.Err() != nil:
		return provider.CheckTimeout
	case errors.Is(err, errReplaced):
		return CheckStateDirReplaced
	case errors.Is(err, fs.ErrNotExist):
		return CheckStateDirMissing
	case errors.Is(err, fs.ErrPermission):
		return provider.CheckForbidden
	case errors.Is(err, fs.ErrClosed):
		return provider.CheckUnreachable
	}
	return provider.CheckAPIError
}

// inspections lets concurrent Check calls share one inspection of the host. An inspection can block
// in the kernel for as long as a file system hangs, so a second inspection is never started while
// the first is still running.
type inspections struct {
	mu      sync.Mutex
	current *inspection
}

type inspection struct {
	done   chan struct{}
	cancel context.CancelFunc
	// waiting counts the Check calls that wait for the result. When it drops to zero, the
	// inspection is marked as abandoned and its result is discarded.
	waiting   int
	abandoned bool
	ended     bool
	status    provider.TargetStatus
}

// join returns the running inspection, or starts a new inspection that calls do. The caller must
// call leave afterwards.
func (s *inspections) join(ctx context.Context, do func(context.Context) provider.TargetStatus) *inspection {
	s.mu.Lock()
	defer s.mu.Unlock()

	l := s.current
	if l == nil {
		// Detach from the first caller's context: the inspection is canceled only when the last
		// waiting caller leaves.
		ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
		l = &inspection{done: make(chan struct{}), cancel: cancel}
		s.current = l
		go func() {
			defer close(l.done)
			defer cancel()
			status := do(ctx)
			s.mu.Lock()
			defer s.mu.Unlock()
			l.status, l.ended, s.current = status, true, nil
		}()
	}

	l.waiting++
	return l
}

// leave stops waiting for l and returns its result. ok is false if the inspection has not finished
// or was abandoned earlier.
func (s *inspections) leave(l *inspection) (status provider.TargetStatus, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()

	l.waiting--
	if l.ended && !l.abandoned {
		status = l.status
		status.Details = maps.Clone(status.Details)
		return status, true
	}

	if l.waiting == 0 {
		l.abandoned = true
		l.cancel()
	}
	return status, false
}
