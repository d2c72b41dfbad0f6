package runs

import (
	"context"
	"net/http"
	"strings"
	"sync"
	"time"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/runapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
)

// maxPerPrincipal bounds the epx runs that one principal can have at a time. Together with
// maxBacklog, it also bounds their memory.
const maxPerPrincipal = 64

var (
	severalGateways = &message.Failure{
		Status: http.StatusConflict,
		Code:   runapi.CodeSeveralGateways,
		Text:   "the operator has several gateways, and each sees only some of a run's requests",
	}
	tooManyRuns = &message.Failure{
		Status:     http.StatusServiceUnavailable,
		Code:       "overloaded",
		Text:       "this principal already has 64 runs with a summary",
		RetryAfter: 2,
	}
	runExists = &message.Failure{
		Status: http.StatusConflict,
		Code:   "invalid_parameter",
		Text:   "this principal already has a run with that ID",
	}
	noSuchRun = &message.Failure{
		Status: http.StatusNotFound,
		Code:   "invalid_parameter",
		Text:   "this principal has no run with that ID, or the path is unknown",
	}
)

// Registry has the epx runs that are streaming their progress from a shared gateway. It is safe for
// concurrent use, and none of its methods blocks.
type Registry struct {
	clock clock.Clock
	// reportDue is signalled when a run waits only for the next report.
	reportDue timing.Signal

	mu sync.Mutex
	// runs has the epx runs of each principal by their IDs.
	runs map[string]map[string]*Run
	// isOneOfSeveral says that the operator has other gateways besides this gateway.
	isOneOfSeveral bool
}

// NewRegistry returns an empty Registry.
func NewRegistry(c clock.Clock) *Registry {
	return &Registry{clock: c, reportDue: timing.NewSignal(), runs: map[string]map[string]*Run{}}
}

// ReportDue delivers when the end of a run waits only for the gateway's next complete report.
func (r *Registry) ReportDue() <-chan struct{} { return r.reportDue }

// Find returns the principal's run with that ID, or nil if there is none.
func (r *Registry) Find(principal, id string) *Run {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.runs[principal][id]
}

// Serve responds to a request from epx run whose user name has FollowWord. Its results are like
// those of a message.RoundTripper.
func (r *Registry) Serve(ctx context.Context, principal, id, path string) (*message.Response, *message.Failure) {
	if path == runapi.StreamPath {
		return r.open(ctx, strings.Clone(principal), strings.Clone(id))
	}

	run := r.Find(principal, id)
	if run == nil || path != runapi.StopPath && path != runapi.EndPath {
		return nil, noSuchRun
	}

	f := run.shared
	f.update(func() {
		f.stopped = r.clock.Now()
		if path == runapi.EndPath && f.ended.IsZero() {
			f.ended = f.stopped
		}
	})

	f.wake.Send()
	return &message.Response{
		Status: http.StatusNoContent, Reason: "No Content",
		Body: &message.Buffer{},
	}, nil
}

func (r *Registry) open(ctx context.Context, principal, id string) (*message.Response, *message.Failure) {
	r.mu.Lock()
	defer r.mu.Unlock()

	switch {
	case r.isOneOfSeveral:
		return nil, severalGateways
	case r.runs[principal][id] != nil:
		return nil, runExists
	case len(r.runs[principal]) >= maxPerPrincipal:
		return nil, tooManyRuns
	case r.runs[principal] == nil:
		r.runs[principal] = map[string]*Run{}
	}

	f := &feed{clock: r.clock, wake: timing.NewSignal()}
	run := New(f)
	run.shared = f
	r.runs[principal][id] = run
	body := &stream{ctx: ctx, run: run, reportDue: r.reportDue, closed: func() { r.close(principal, id) }}
	return &message.Response{
		Status: http.StatusOK, Reason: "OK", Length: message.UntilClose,
		Body: body,
	}, nil
}

func (r *Registry) close(principal, id string) {
	r.mu.Lock()
	defer r.mu.Unlock()

	f := r.runs[principal][id].shared
	// The feed is ended so that it queues nothing more, because open tunnels still refer to the
	// run.
	f.update(func() { f.breakLocked("the stream is closed") })
	delete(r.runs[principal], id)
	if len(r.runs[principal]) == 0 {
		delete(r.runs, principal)
	}
}

// Reported tells the runs that the operator has received a report. composed is when the gateway
// composed the report, and gateways is the number of gateways according to the operator's response.
func (r *Registry) Reported(report *gatewayapi.Report, composed time.Time, gateways int) {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.isOneOfSeveral = gateways > 1
	if report.Uncounted {
		return
	}

	for principal, own := range r.runs {
		findings := findingsAbout(principal, report.Findings)
		for _, run := range own {
			run.update(func() { run.state.Findings = findings })
			f := run.shared
			f.update(func() {
				f.reported = composed
				if r.isOneOfSeveral {
					f.breakLocked(severalGateways.Text)
				}
			})
			f.wake.Send()
		}
	}
}

func findingsAbout(principal string, findings []gatewayapi.Finding) (keys []runapi.FindingKey) {
	for i := range findings {
		if f := &findings[i]; f.Principal == principal && f.Conclusion.IsAboutPrincipal() && len(keys) < maxNamed {
			keys = append(keys, runapi.FindingKey{Host: f.Host, Conclusion: f.Conclusion})
		}
	}
	return keys
}
