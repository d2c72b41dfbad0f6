package pushback_test

import (
	"bytes"
	"cmp"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"math"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
)

var tracing = flag.Bool("trace", false, "print what the gateways conclude, beside what the site does")

// traced has the crawls of this process if -trace is set.
var traced trace

// trace lists the events of a crawl. A nil *trace ignores them. It starts no goroutine and no
// timer, so that the crawl stays the same.
type trace struct {
	mu    sync.Mutex
	began time.Time
	lines []string
	// served counts the pages since servedAt, when the last line about served pages was added. A
	// line for each page would hide the other events.
	served   int
	servedAt time.Time
	// rates has the learned rate that was last listed for each site.
	rates map[string]float64
}

// begin resets the clock of the trace for a new crawl.
func (tr *trace) begin(gateways int) {
	if tr != nil {
		tr.began, tr.servedAt, tr.rates = time.Now(), time.Now(), map[string]float64{}
		tr.add("world", "a crawl begins (gateways: %d)", gateways)
	}
}

func (tr *trace) add(actor, format string, values ...any) {
	if tr == nil {
		return
	}
	tr.mu.Lock()
	defer tr.mu.Unlock()
	tr.lines = append(tr.lines, fmt.Sprintf("%9.3f %-9s ", time.Since(tr.began).Seconds(), actor)+fmt.Sprintf(format, values...))
}

// visit lists what the site does with v. The site's lock must be held.
func (tr *trace) visit(v *visit, r *rejection) {
	if tr == nil {
		return
	}
	if r == nil {
		tr.served++
	} else {
		tr.add("site", "%s%s through %s gets %s (%s)", v.host, v.url, v.address, signOf(r), cmp.Or(v.cause, otherCause))
	}

	if since := time.Since(tr.servedAt); tr.served > 0 && since >= time.Second {
		tr.add("site", "has served %d pages in %.1f s", tr.served, since.Seconds())
		tr.served = 0
		tr.servedAt = time.Now()
	}
}

func (tr *trace) ofGateway(number int) blocks.Tracer {
	if tr == nil {
		return nil
	}
	return func(line blocks.Traced) {
		tr.add(fmt.Sprint("gateway ", number), "%s: %s", line.Site.Site, line.Sentence)
	}
}

// ofOperator lists the limits that gateways report to api, and the rates that they get back.
func (tr *trace) ofOperator(api http.Handler) http.Handler {
	if tr == nil {
		return api
	}
	return http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if req.URL.Path != gatewayapi.PacePath {
			api.ServeHTTP(w, req)
			return
		}

		var question bytes.Buffer
		req.Body = io.NopCloser(io.TeeReader(req.Body, &question))
		answer := &copyingWriter{ResponseWriter: w}
		api.ServeHTTP(answer, req)

		var demand gatewayapi.PaceRequest
		var turns gatewayapi.PaceResponse
		if json.Unmarshal(question.Bytes(), &demand) == nil && json.Unmarshal(answer.copied, &turns) == nil {
			for i, granted := range turns.Sites {
				tr.rate(&demand.Sites[i], granted.Learned)
			}
		}
	})
}

// rate adds a line with the learned rate after each reported limit. Otherwise it lists only changes
// of more than a tenth, because a rate rises all the time.
func (tr *trace) rate(demand *gatewayapi.SiteDemand, learned float64) {
	listed, reason := tr.rates[demand.Site], "time has passed"
	if len(demand.Limits) > 0 {
		limits, _ := json.Marshal(demand.Limits) // they have just been decoded
		reason = "of the limits " + strings.ReplaceAll(string(limits), `"`, "")
	} else if math.Abs(learned-listed) <= listed/10 {
		return
	}

	tr.rates[demand.Site] = learned
	tr.add("operator", "%s: the learned rate is %.3g/s for each exit (before: %.3g), because %s", demand.Site, learned, listed, reason)
}

type copyingWriter struct {
	http.ResponseWriter
	copied []byte
}

func (w *copyingWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

func (w *copyingWriter) Write(p []byte) (int, error) {
	w.copied = append(w.copied, p...)
	return w.ResponseWriter.Write(p)
}

// traceOf returns the trace for a crawl of s, or nil.
func traceOf(s *setup) *trace {
	if *tracing {
		return cmp.Or(s.trace, &traced)
	}
	return s.trace
}

func TestATraceHasEachDecisionBesideWhatTheSiteDid(t *testing.T) {
	s := newSetup(0)
	s.trace = &trace{}
	s.model = either(quota(40, status(http.StatusForbidden)), bucket(3, 5, status(http.StatusTooManyRequests)))
	s.parameters = ",wait=300"

	crawlWithGateway(t, *s)

	all := strings.Join(s.trace.lines, "\n")
	for _, want := range []string{
		"gets 429", "gets 403", "has served", "rule Plan/limit decides on 429", "verdict on 429", "by Provisional/",
		"rule Ban/address-is-the-cause", "is paused for", "is banned", "is replaced", "for each exit (before: 0), because of",
	} {
		if !strings.Contains(all, want) {
			t.Errorf("the trace has no line with %q", want)
		}
	}
}
