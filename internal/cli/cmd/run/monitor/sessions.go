package monitor

import "context"

// pollsAfterTraffic is for how many polls the gateway's findings are read after the client's last
// event. A report takes half a second.
const pollsAfterTraffic = 3

// sessionAdvice looks for the finding that a browser needs a session. It asks only while the client
// is active, and until there is one.
type sessionAdvice struct {
	line string
	// last are the counts of the previous poll.
	last      counts
	pollsLeft int
}

func (s *sessionAdvice) poll(ctx context.Context, c *counts, o *Options) {
	if *c != s.last {
		s.last = *c
		s.pollsLeft = pollsAfterTraffic
	}

	if s.line != "" || s.pollsLeft == 0 {
		return
	}

	s.pollsLeft--
	s.line = o.NeedsSession(ctx)
	if s.line != "" {
		o.Say(s.line)
	}
}

// SessionAdvice returns the line of Options.NeedsSession that was printed, or "". The monitor must
// have stopped.
func (m *Monitor) SessionAdvice() string { return m.sessions.line }
