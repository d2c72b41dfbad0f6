package console

import (
	"context"
	"net/http"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/host/runrecord"
)

const (
	// summaryWait is how long a run may take to stop its gateway and to sum up.
	summaryWait = 20 * time.Second
	// lastPageWait bounds the time in which open pages get that summary.
	lastPageWait = 3 * time.Second
	// maxAwaitingPages leaves a browser some of its six connections for other requests.
	maxAwaitingPages = 4
)

// Run is the epx run that a console shows.
type Run struct {
	// HasEnded must not block.
	HasEnded func() bool
	// Await blocks until the run has its summary, or until the context ends.
	Await func(context.Context) runrecord.Ending
	// Flag is what Commands, such as "epx status", need to reach the run. It begins with a space.
	Flag     string
	Commands []string
}

// addFlag makes the commands that a page advises reach the run, whichever package has worded them.
// r can be nil.
func (r *Run) addFlag(page string) string {
	if r == nil {
		return page
	}

	var pairs []string
	for _, command := range r.Commands {
		// The first pair skips a command that has the flag already.
		pairs = append(pairs, command+r.Flag, command+r.Flag, command, command+r.Flag)
	}
	return strings.NewReplacer(pairs...).Replace(page)
}

// runEnding passes the summary of a run to the open pages. Each of them keeps a request waiting for it,
// because a page in the background does not poll, and the console stops with its run.
type runEnding struct {
	// awaiting has an element for each request that waits.
	awaiting chan struct{}
	// known is closed once summary is set.
	known   chan struct{}
	summary runrecord.Ending
}

// stop closes s. If the console's run has ended, the open pages get its summary first.
func (c *Console) stop(ctx context.Context, s *http.Server) {
	if c.o.Run != nil && c.o.Run.HasEnded() {
		summing, cancel := context.WithTimeout(ctx, summaryWait)
		defer cancel()
		c.ending.summary = c.o.Run.Await(summing)
		close(c.ending.known)

		sending, cancel := context.WithTimeout(ctx, lastPageWait)
		defer cancel()
		_ = s.Shutdown(sending)
	}
	_ = s.Close()
}

func (c *Console) awaitEnding(w http.ResponseWriter, r *http.Request) {
	select {
	case c.ending.awaiting <- struct{}{}:
		defer func() { <-c.ending.awaiting }()
	default:
		http.Error(w, "Too many pages are open.", http.StatusTooManyRequests)
		return
	}

	// A run can outlast the server's timeouts.
	connection := http.NewResponseController(w)
	_, _ = connection.SetReadDeadline(time.Time{}), connection.SetWriteDeadline(time.Time{})
	select {
	case <-c.ending.known:
		render(w, http.StatusOK, "ending", &view{Data: c.ending.summary}, nil)
	case <-r.Context().Done():
	}
}
