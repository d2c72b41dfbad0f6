//go:build unix

package child

import (
	"os"
	"slices"
	"syscall"
	"time"
)

// commandSignals are meant for the command, and must not end this process before it.
var commandSignals = []os.Signal{
	syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT, syscall.SIGUSR1, syscall.SIGUSR2,
}

// NotifyOfCommandSignals is Notify for the signals that are meant for a command.
func NotifyOfCommandSignals(c chan<- os.Signal) { Notify(c, commandSignals...) }

// relay passes on the signals that have reached this process but not the command. Many crawlers
// lose their output on a second signal. The command stays in the process group of epx, so that the
// terminal, pipelines and job control treat it as they would without epx.
type relay struct {
	signals chan os.Signal
	witness *witness
	closed  chan struct{}
}

// newRelay must be called before the command starts. The signals stay handled after close, so that
// they do not cut the summary short.
func newRelay(command []string) *relay {
	r := &relay{signals: make(chan os.Signal, 8), closed: make(chan struct{})}
	NotifyOfCommandSignals(r.signals)
	SurviveClosedPipes()
	r.witness = startWitness(command)
	return r
}

// passTo blocks until close is called.
func (r *relay) passTo(command Command) {
	for {
		select {
		case <-r.closed:
			return
		case first := <-r.signals:
			arrived := time.Now()
			for _, s := range r.collect(first) {
				command.Signal(s, r.hasReachedGroup(s, arrived))
			}
		}
	}
}

// collect returns the distinct signals that arrive within RepeatWindow, in their order.
func (r *relay) collect(first os.Signal) []os.Signal {
	distinct := []os.Signal{first}
	for end := time.After(RepeatWindow); ; {
		select {
		case <-end:
			return distinct
		case s := <-r.signals:
			if !slices.Contains(distinct, s) {
				distinct = append(distinct, s)
			}
		}
	}
}

// hasReachedGroup reports whether the sender of s has sent it to this whole process group.
func (r *relay) hasReachedGroup(s os.Signal, arrived time.Time) bool {
	if received, ok := r.witness.lastReceived(s); ok {
		return received.After(arrived.Add(-RepeatWindow))
	}
	hasKey := s == syscall.SIGINT || s == syscall.SIGQUIT
	return hasKey && InForeground()
}

func (r *relay) close() {
	close(r.closed)
	r.witness.stop()
}
