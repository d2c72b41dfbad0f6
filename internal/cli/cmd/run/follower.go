package run

import (
	"context"
	"errors"
	"hash/maphash"
	"slices"
	"sync"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/run/summary"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/clientevent"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/losses"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/runapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/through"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

const (
	// maxHosts bounds the hosts that a run remembers. It shows no findings about further ones.
	maxHosts = 1_000_000
	// lastMessageWait is longer than the gateway waits for the last requests and its next report.
	lastMessageWait = 15 * time.Second
)

// follower passes what a shared gateway says about a run on to the ledger and the monitor. It
// implements scope.
type follower struct {
	run    through.Run
	stream *through.RunStream
	w      *watch
	// ended is closed when the stream has ended.
	ended chan struct{}
	seed  maphash.Seed

	mu    sync.Mutex
	state runapi.State
	// hosts has the hashes of the hosts that the run has asked for.
	hosts    map[uint64]struct{}
	failures summary.Failures
	// broken is nil unless the stream has ended early.
	broken error
}

// follow begins the run at the gateway. read must follow.
func follow(ctx context.Context, run through.Run, w *watch) (*follower, error) {
	stream, err := run.Begin(ctx)
	if err != nil {
		return nil, err
	}

	return &follower{
		run:    run,
		stream: stream,
		w:      w,
		ended:  make(chan struct{}),
		seed:   maphash.MakeSeed(),
		hosts:  map[uint64]struct{}{},
	}, nil
}

// read blocks until the stream ends, and calls broke if that is too early.
func (f *follower) read(broke func(error)) {
	defer close(f.ended)
	defer f.stream.Close()

	for {
		m, err := f.stream.Next()
		if err == nil && m.Broken != "" {
			err = errors.New(m.Broken)
		}

		if err != nil {
			f.noteBreak(err)
			broke(err)
			return
		}

		f.apply(&m)
		if m.Complete {
			return
		}
	}
}

func (f *follower) noteBreak(err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.broken = err
	f.w.monitor.MarkIncomplete()
	f.state.Waiting = 0 // These requests may still get their pages, so they are no losses.
}

func (f *follower) apply(m *runapi.Message) {
	f.mu.Lock()
	defer f.mu.Unlock()

	if o := m.Outcome; o != nil {
		f.w.losses.Add(*o)
		f.failures.Add(o)
		f.addHostLocked(o.Host)
		if o.Error == gatewayapi.CodeInvalidCredentials { // The request was inside an open tunnel.
			f.w.noteRejection()
		}
	}

	if m.Revoked != nil {
		f.w.losses.Revoke(*m.Revoked)
	}
	if m.State == nil {
		return
	}

	for e := range clientevent.NumEvents {
		f.w.monitor.Add(e, m.State.Events[e]-f.state.Events[e])
	}
	for _, host := range m.State.WaitingFor {
		f.addHostLocked(host)
	}
	f.state = *m.State
}

func (f *follower) addHostLocked(host string) {
	if len(f.hosts) < maxHosts {
		f.hosts[maphash.String(f.seed, host)] = struct{}{}
	}
}

// relayStops tells the gateway each time that the command begins to stop, until the stream ends.
func (f *follower) relayStops(ctx context.Context) {
	const poll = 250 * time.Millisecond
	told := false
	for tick := time.Tick(poll); ; {
		select {
		case <-f.ended:
			return
		case <-tick:
		}

		switch {
		case !f.w.stopping():
			told = false
		case !told:
			told = f.run.Tell(ctx, runapi.StopPath) == nil
		}
	}
}

// finish waits for the last message. It returns an error if the run lacks some of its requests.
func (f *follower) finish(ctx context.Context) error {
	defer time.AfterFunc(lastMessageWait, f.stream.Close).Stop()
	if err := f.run.Tell(ctx, runapi.EndPath); err != nil {
		f.stream.Close()
	}
	<-f.ended
	return f.broken
}

// State implements scope.
func (f *follower) State() runapi.State {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.state
}

// HasHost implements scope.
func (f *follower) HasHost(host string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	_, has := f.hosts[maphash.String(f.seed, host)]
	return has
}

// HasFinding implements scope. The API shows an administrator the findings of every principal, and
// a principal those of all its runs.
func (f *follower) HasFinding(found *client.SiteFinding) bool {
	conclusion := gatewayapi.Conclusion(found.Conclusion)
	switch {
	case !f.HasHost(found.Target):
		return false
	case conclusion == gatewayapi.UnknownPage:
		return slices.ContainsFunc(f.w.losses.UnknownPages(), func(c losses.Copies) bool {
			return c.Host == found.Target && c.Title == found.Title && c.RuleText == found.RuleText
		})
	case conclusion.IsAboutPrincipal():
		return slices.Contains(f.State().Findings, runapi.FindingKey{Host: found.Target, Conclusion: conclusion})
	}
	return true
}
