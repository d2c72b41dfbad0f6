package gcp_test

import (
	"context"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/providers/gcp"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/calltest"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/logtest"
	"github.com/egress-proxies/egress-proxies-operator/test/gcpemulator"
)

// hidden matches text that must not appear in logs or spans: cloud-init, keys and tokens.
var hidden = regexp.MustCompile(`(?i)sentinel|token-of|PRIVATE KEY|bearer`)

var resources = regexp.MustCompile(`/(instances|disks|firewalls|operations)\b`)

// newTraced returns a test fixture whose provider authenticates with a service account key, and a
// caller that records spans and logs.
func newTraced(t *testing.T, settings ...func(*world)) (*guarded, *calltest.Caller) {
	t.Helper()
	w := newGuarded(t, settings...)
	w.write(w.key(t, "sentinel-account"))
	return w, calltest.New(t, w.p, gcp.Type, entry, hidden)
}

// secret returns a request with cloud-init and credentials that the pattern hidden detects if they leak.
func (w *world) secret() provider.CreateRequest {
	req := w.request()
	req.CloudInit = "#cloud-config\npassword: sentinel-password\n"
	req.Credentials = &provider.Credentials{Username: "sentinel-user", Password: "sentinel-password", Revision: "r1"}
	return req
}

func TestCalls_EveryRequestHasASpanAndLogLines(t *testing.T) {
	// Enable trace propagation. The test fixture fails the test if a request has a trace header.
	otel.SetTextMapPropagator(propagation.TraceContext{})
	t.Cleanup(func() { otel.SetTextMapPropagator(propagation.NewCompositeTextMapPropagator()) })
	w, p := newTraced(t)
	req := w.secret()
	ref, never := w.ref(req, 1), w.ref(w.request(), 1)
	never.RequestedAt = never.RequestedAt.Add(-past)
	sent := 0
	check := func(c calltest.Call, requests ...string) calltest.Call {
		t.Helper()
		c.WantRequests(resources, requests...)

		// The wire log has two lines for each request, without bodies.
		if sent += len(requests); w.sent() != sent ||
			!slices.Equal(c.Log.At(5, "body"), make([]string, 2*len(requests))) {
			t.Errorf("%d requests were sent, want %d; the wire log is %q", w.sent(), sent, c.Log.At(5, "msg", "body"))
		}

		for _, query := range c.Log.At(5, "query") {
			if query != "" && !strings.Contains(query, "fields=") || strings.Contains(query, "metadata") {
				t.Errorf("the query %q does not leave out the metadata", query)
			}
		}
		return c
	}

	w.emulator.InjectOnce(gcpemulator.On("instances.insert"), gcpemulator.Fault{
		Status: 403, Reason: "quotaExceeded", Message: "Quota 'CPUS' exceeded.",
	})
	c := check(p.Create(req, ref), "GET instances 404", "GET disks 404", "POST instances 403")
	c.WantLines(1, "API call failed quota_exceeded insert instances", "call failed quota_exceeded")
	c.WantLines(2, "API call get instances true", "API call get disks true")

	c = check(p.Create(req, ref), "GET instances 404", "GET disks 404", "POST instances 200")
	c.WantLines(1, "call succeeded ok")
	c.WantLines(2, "API call get instances true", "API call get disks true", "API call insert instances")

	c = check(p.Get(ref), "GET instances 200")
	c.WantLines(1, "call succeeded ok")
	c.WantLines(2, "API call get instances", "instance Running")

	c = check(p.Get(never), "GET instances 404", "GET operations 200", "GET instances 404", "GET disks 404")
	c.WantLines(1, "call failed not_found")
	c.WantLines(2, "API call get instances true", "API call list zoneOperations",
		"API call get instances true", "API call get disks true")

	c = check(p.List(), "GET disks 200", "GET instances 200")
	c.WantLines(1, "call succeeded ok")
	c.WantLines(2, "API call list disks", "API call list instances", "instances 1")

	c = check(p.Delete(ref), "GET instances 200", "GET operations 200", "DELETE instances 200")
	c.WantLines(1, "call succeeded ok")
	c.WantLines(2, "API call get instances", "API call list zoneOperations", "API call delete instances")
}

func TestCalls_FirewallRequestsHaveSpans(t *testing.T) {
	w, p := newTraced(t, func(w *world) { w.firewall = managed })
	req := w.secret()
	p.Create(req, w.ref(req, 1)).WantRequests(resources, "GET instances 404",
		"GET disks 404", "GET firewalls 404", "POST firewalls 200", "GET firewalls 404", "POST firewalls 200",
		"POST instances 200")
	// The last request reads the operation that created the firewall rule.
	p.List().WantRequests(resources, "GET disks 200", "GET instances 200", "GET operations 200")
}

func TestWhatFailsIsMarked(t *testing.T) {
	w, p := newTraced(t)
	req := w.secret()
	w.emulator.InjectOnce(gcpemulator.On("instances.insert"), gcpemulator.Fault{
		Status: 400, Reason: "invalid", Message: "Invalid value for field 'resource.metadata.items[0].value': '" +
			req.CloudInit + "'. It is not taken.",
	})

	c := p.Create(req, w.ref(req, 1))
	expect(t, "Create that is quoted", c.Err, provider.ErrPermanent, "", "resource.metadata.items[0].value")
	if !strings.HasPrefix(c.Span.Status().Description, "permanent: insert instances") {
		t.Errorf("the call is %v", c.Span.Status())
	}

	w.emulator.InjectOnce(gcpemulator.On("instances.insert"), gcpemulator.Fault{Reset: true})
	c = p.Create(req, w.ref(req, 1))
	expect(t, "Create without an answer", c.Err, provider.ErrTransient, provider.ReasonUnreachable)
	if s := c.Below[len(c.Below)-1].Status(); s.Code != codes.Error || s.Description != "no answer" {
		t.Errorf("the lost request is %v", s)
	}
}

func TestWithoutATraceRequestsBeginNone(t *testing.T) {
	w, _ := newTraced(t)
	calltest.WantNoTrace(t, func(ctx context.Context) {
		ref, _ := w.create(w.p)
		w.list(w.p)
		w.p.Check(ctx)
		must(w.t, w.p.Delete(ctx, ref))
	})
}

// Only the log lines up to the logger's verbosity are written.
func TestVerbosityDecidesWhatIsWritten(t *testing.T) {
	for _, limit := range []int{1, 2, 4} {
		w := newT(t, gcpemulator.Options{})
		w.settings.LogPayloads = true
		p := w.provider()
		ref, _ := w.create(p)
		l := logtest.NewRecorder(t, hidden)
		l.Verbosity = limit

		_, err := p.Get(l.Into(t.Context()), ref)
		must(w.t, err)
		if one, two := len(l.At(1)), len(l.At(2)); one != 1 || (two == 2) != (limit > 1) || len(l.Lines) != one+two {
			t.Errorf("at %d: %q", limit, l.Lines)
		}
	}
}

func TestLinesOfAChecksFailure(t *testing.T) {
	w := newT(t, gcpemulator.Options{})
	w.emulator.Inject(gcpemulator.On("instances.aggregatedList"), gcpemulator.Fault{Status: 403})
	l := logtest.NewRecorder(t, hidden)
	s := w.provider().Check(l.Into(t.Context()))[0]
	if got, want := l.At(1, "logger", "provider", "op", "msg", "class", "verb", "resource"), "gcp "+entry+
		" check API call failed denied list instances"; s.Ready || !slices.Equal(got, []string{want}) {
		t.Errorf("V(1): %q, want %q", got, want)
	}
}
