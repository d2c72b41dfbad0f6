package kubernetes_test

import (
	"context"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.opentelemetry.io/otel/codes"

	"github.com/go-logr/logr"
	"github.com/go-logr/logr/funcr"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/instrument"
	"github.com/egress-proxies/egress-proxies-operator/internal/providers/kubernetes"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/calltest"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/logtest"
)

// hidden matches text that must not appear in logs or spans: credentials, password hashes and URL
// queries.
var hidden = regexp.MustCompile(`sentinel|\$2[aby]\$|\?`)

var resources = regexp.MustCompile(`.*/(pods|secrets|namespaces)\b`)

// secret returns a request with credentials that the pattern hidden detects if they leak.
func (w *world) secret() provider.CreateRequest {
	req := w.guarded()
	req.Credentials = &provider.Credentials{Username: "sentinel-user", Password: "sentinel-password", Revision: "r1"}
	return req
}

func TestCalls_EveryRequestHasASpanAndALogLine(t *testing.T) {
	w := newT(t)
	p, req := calltest.New(t, w.provider(), kubernetes.Type, entry, hidden), w.secret()
	ref, never := w.ref(req, 1), w.old(w.ref(w.request(), 1))
	check := func(c calltest.Call, requests ...string) calltest.Call {
		t.Helper()
		c.WantRequests(resources, requests...)
		w.wire.mu.Lock()
		defer w.wire.mu.Unlock()

		if len(w.wire.seen) != len(requests) || len(c.Log.Lines) != len(c.Log.At(1))+len(c.Log.At(2)) {
			t.Errorf("%s sent %q and logged %v", c.Span.Name(), w.wire.seen, c.Log.Lines)
		}
		w.wire.seen = nil
		return c
	}
	w.wire.seen = nil

	// When the Pod is rejected, the same Create call deletes the Secret.
	w.wire.add(&fault{
		match: on(http.MethodPost, "pods"), once: true,
		do: refuse(http.StatusForbidden, "Forbidden", "exceeded quota: full", nil),
	})
	c := check(p.Create(req, ref), "GET pods 404", "GET secrets 404",
		"GET namespaces 200", "POST secrets 201", "POST pods 403", "DELETE secrets 200")
	c.WantLines(1, "API call failed quota_exceeded create pods", "call failed quota_exceeded")
	c.WantLines(2, "API call get pods true", "API call get secrets true",
		"API call get namespaces", "API call create secrets", "API call delete secrets")
	if c.Below[4].Status().Code != codes.Error ||
		!strings.HasPrefix(c.Span.Status().Description, "quota_exceeded: create pods ") {
		t.Errorf("the refused request is %v, and the call %v", c.Below[4].Status(), c.Span.Status())
	}

	c = check(p.Create(req, ref), "GET pods 404", "GET secrets 404",
		"GET namespaces 200", "POST secrets 201", "POST pods 201")
	c.WantLines(1, "call succeeded ok")
	c.WantLines(2, "API call get pods true", "API call get secrets true",
		"API call get namespaces", "API call create secrets", "API call create pods")

	c = check(p.Create(req, ref), "GET pods 200", "GET secrets 200")
	c.WantLines(1, "call succeeded ok")
	c.WantLines(2, "API call get pods", "API call get secrets", "the Pod already exists")

	c = check(p.Get(ref), "GET pods 200")
	c.WantLines(1, "call succeeded ok")
	c.WantLines(2, "API call get pods", "instance Provisioning")

	c = check(p.Get(never), "GET pods 404", "GET secrets 404", "GET namespaces 200")
	c.WantLines(1, "call failed not_found")
	c.WantLines(2, "API call get pods true", "API call get secrets true", "API call get namespaces")

	// two requests for each of the two namespaces
	c = check(p.List(), "GET secrets 200", "GET pods 200", "GET secrets 200", "GET pods 200")
	c.WantLines(1, "call succeeded ok")
	c.WantLines(2, "API call list secrets", "API call list pods",
		"API call list secrets", "API call list pods", "instances 1")

	updater, _ := instrument.As[provider.CredentialUpdater](p.Provider)
	c = p.Do("update_credentials", ref.ID, func(ctx context.Context) (any, error) {
		return nil, updater.UpdateCredentials(ctx, ref, provider.Credentials{
			Username: "sentinel-user", Password: "sentinel-2", Revision: "r2",
		})
	})
	check(c, "GET pods 200", "GET secrets 200", "PUT secrets 200", "PATCH pods 200").WantLines(1, "call succeeded ok")

	c = check(p.Delete(ref), "GET pods 200", "GET secrets 200", "DELETE pods 200", "DELETE secrets 200")
	c.WantLines(1, "call succeeded ok")
	c.WantLines(2, "API call get pods", "API call get secrets", "API call delete pods", "API call delete secrets")
}

func TestWhatFailsIsMarked(t *testing.T) {
	w := newT(t)
	p, req := calltest.New(t, w.provider(), kubernetes.Type, entry, hidden), w.secret()
	w.wire.lose(on(http.MethodPost, "secrets"))
	c := p.Create(req, w.ref(req, 1))
	expect(t, "Create without an answer", c.Err, provider.ErrTransient, provider.ReasonUnreachable)
	if s := c.Below[len(c.Below)-1].Status(); s.Code != codes.Error || s.Description != "no answer" {
		t.Errorf("the lost request is %v", s)
	}

	// An admission webhook may quote the rejected Secret in its error message.
	w.wire.add(&fault{match: on(http.MethodPost, "secrets"), once: true,
		do: func(r *http.Request, next http.RoundTripper) (*http.Response, error) {
			body, err := io.ReadAll(r.Body)
			if err != nil {
				return nil, err
			}

			quoted := regexp.MustCompile(`sentinel-user:\$2[./$A-Za-z0-9]+`).Find(body)
			if quoted == nil {
				t.Error("there is no hash in the Secret")
			}
			return refuse(http.StatusBadRequest, "Invalid", "denied: htpasswd is "+string(quoted)+" here", nil)(r, next)
		}})
	req = w.secret()
	c = p.Create(req, w.ref(req, 1))
	expect(t, "Create refused by a webhook", c.Err, provider.ErrPermanent, "")
	if want := "denied: htpasswd is … here"; !strings.Contains(c.Span.Status().Description, want) {
		t.Errorf("the call is %v, want %q", c.Span.Status(), want)
	}
}

func TestWithoutATraceRequestsBeginNone(t *testing.T) {
	w := newT(t)
	calltest.WantNoTrace(t, func(ctx context.Context) {
		p := w.provider()
		ref, _ := w.created(p, w.guarded())
		_, err := p.ListByTag(ctx)
		must(t0(t), err)
		p.Check(ctx)
		watch, cancel := context.WithCancel(t.Context())
		p.Watch(watch, func(provider.Change) { cancel() })
		must(t0(t), p.Delete(ctx, ref))
	})
}

func TestLinesOfAChecksFailure(t *testing.T) {
	w := newT(t)
	w.extra += "namespace: " + w.namespace + "\n"
	w.wire.add(&fault{match: on(http.MethodGet, "secrets"), do: refuse(http.StatusForbidden, "Forbidden", "no", nil)})
	l := logtest.NewRecorder(t, hidden)
	if s := w.provider().Check(l.Into(t.Context())); s[0].Ready {
		t.Fatalf("%+v, want it not ready", s)
	}
	if got, want := l.At(1, "logger", "provider", "op", "msg", "class", "verb", "resource"), "kubernetes "+
		entry+" check API call failed denied list secrets"; !slices.Equal(got, []string{want}) {
		t.Errorf("V(1): %q, want %q", got, want)
	}
}

// Watch returns only when its context ends, so the test cancels the context once the expected log
// lines have appeared.
func TestLinesOfAWatchsFailure(t *testing.T) {
	w := newT(t)
	w.extra += "namespace: " + w.namespace + "\n"
	w.wire.add(&fault{match: on(http.MethodGet, "pods"), do: refuse(http.StatusForbidden, "Forbidden", "no", nil)})
	ctx, cancel := context.WithCancel(t.Context())
	l := logtest.NewRecorder(t, hidden)
	log := funcr.NewJSON(func(line string) {
		l.Add(line)
		if len(l.Lines) == 2 {
			cancel()
		}
	}, funcr.Options{Verbosity: 1})
	w.provider().Watch(logr.NewContext(ctx, log), func(provider.Change) {})

	want := []string{
		"kubernetes " + entry + " watch API call failed denied list pods",
		"kubernetes " + entry + " watch the watch of Pods ended denied",
	}
	if got := l.At(1, "logger", "provider", "op", "msg", "class", "verb", "resource"); !slices.Equal(got, want) {
		t.Errorf("V(1): %q, want %q", got, want)
	}
}
