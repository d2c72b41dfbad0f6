package gcp_test

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/providers/gcp"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/logtest"
	"github.com/egress-proxies/egress-proxies-operator/test/gcpemulator"
)

func TestLogsOfACall(t *testing.T) {
	w := newTraced(t)
	req := w.secret()
	ref := w.ref(req, 1)
	never := w.ref(w.request(), 1)
	never.RequestedAt = never.RequestedAt.Add(-past)
	full := func() {
		w.emulator.InjectOnce(gcpemulator.On("instances.insert"), gcpemulator.Fault{Status: 403, Reason: "quotaExceeded", Message: "Quota 'CPUS' exceeded."})
	}
	for _, step := range []struct {
		reason  string
		prepare func()
		op, id  string
		do      func(context.Context) error
		first   []string // of V(1): message, class, verb, resource
		more    []string // of V(2): message, verb, resource, absent, state, count
	}{
		{"a creation without room", full, "create", ref.ID, func(ctx context.Context) error { return w.p.Create(ctx, req, ref) },
			[]string{"API call failed quota_exceeded insert instances", "call failed quota_exceeded"},
			[]string{"API call get instances true", "API call get disks true"}},
		{"a creation", nil, "create", ref.ID, func(ctx context.Context) error { return w.p.Create(ctx, req, ref) },
			[]string{"call succeeded ok"}, []string{"API call get instances true", "API call get disks true", "API call insert instances"}},
		{"a look", nil, "get", ref.ID, func(ctx context.Context) error { _, err := w.p.Get(ctx, ref); return err },
			[]string{"call succeeded ok"}, []string{"API call get instances", "instance Running"}},
		{"a look at what never was", nil, "get", never.ID, func(ctx context.Context) error { _, err := w.p.Get(ctx, never); return err },
			[]string{"call failed not_found"},
			[]string{"API call get instances true", "API call list zoneOperations", "API call get instances true", "API call get disks true"}},
		{"a list", nil, "list", "", func(ctx context.Context) error { _, err := w.p.ListByTag(ctx); return err },
			[]string{"call succeeded ok"}, []string{"API call list disks", "API call list instances", "instances 1"}},
		{"a removal", nil, "delete", ref.ID, func(ctx context.Context) error { return w.p.Delete(ctx, ref) },
			[]string{"call succeeded ok"}, []string{"API call get instances", "API call list zoneOperations", "API call delete instances"}},
	} {
		t.Run(step.reason, func(t *testing.T) {
			if step.prepare != nil {
				step.prepare()
			}
			l := logtest.NewRecorder(t, hidden)
			_ = step.do(l.Into(w.ctx))
			if got := l.At(1, "msg", "class", "verb", "resource"); !slices.Equal(got, step.first) {
				t.Errorf("V(1): %q, want %q", got, step.first)
			}
			if got := l.At(2, "msg", "verb", "resource", "absent", "state", "count"); !slices.Equal(got, step.more) {
				t.Errorf("V(2): %q, want %q", got, step.more)
			}
			// Of each request two lines, with what was asked and answered but for the bodies.
			if got := l.At(5, "body"); len(got) == 0 || len(got)%2 != 0 || strings.Join(got, "") != "" || len(l.Lines) != len(got)+len(step.first)+len(step.more) {
				t.Errorf("V(5): %d of %d lines, %q", len(got), len(l.Lines), got)
			}
			span := w.rec.Ended()[len(w.rec.Ended())-1]
			for _, line := range l.Lines {
				id, _ := line["id"].(string)
				if line["logger"] != gcp.Type || line["provider"] != entry || line["op"] != step.op || id != step.id || line["reconcileID"] != "r" {
					t.Errorf("line %v, want it to say which call it is about", line)
				}
				// Metadata is not even asked for.
				if query, _ := line["query"].(string); line["msg"] == "request" && (!strings.Contains(query, "fields=") || strings.Contains(query, "metadata")) {
					t.Errorf("what was asked for is %q", query)
				}
				if line["traceID"] != span.SpanContext().TraceID().String() || line["spanID"] == nil {
					t.Errorf("line %v, want the IDs of the call's span", line)
				}
			}
		})
	}
}

// Nothing is prepared for lines that nobody reads.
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

// Two callers have two loggers, and the provider keeps neither.
func TestLinesGoToTheCallersLogger(t *testing.T) {
	w := newT(t, gcpemulator.Options{})
	p := w.provider()
	one, other := logtest.NewRecorder(t, hidden), logtest.NewRecorder(t, hidden)
	ref := w.ref(w.request(), 1)
	_, _ = p.Get(one.Into(t.Context()), ref)
	n := len(one.Lines)
	_, _ = p.Get(other.Into(t.Context()), ref)
	if n == 0 || len(one.Lines) != n || len(other.Lines) != n {
		t.Errorf("%d lines, then %d and %d", n, len(one.Lines), len(other.Lines))
	}
}

func TestLinesOfAChecksFailure(t *testing.T) {
	w := newT(t, gcpemulator.Options{})
	w.emulator.Inject(gcpemulator.On("instances.aggregatedList"), gcpemulator.Fault{Status: 403})
	l := logtest.NewRecorder(t, hidden)
	s := w.provider().Check(l.Into(t.Context()))[0]
	if got, want := l.At(1, "logger", "provider", "op", "msg", "class", "verb", "resource"), "gcp "+entry+" check API call failed denied list instances"; s.Ready || !slices.Equal(got, []string{want}) {
		t.Errorf("V(1): %q, want %q", got, want)
	}
}
