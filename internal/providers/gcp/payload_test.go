package gcp_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/logtest"
	"github.com/egress-proxies/egress-proxies-operator/test/gcpemulator"
)

// bodies returns the HTTP bodies from the log lines that have the given message.
func bodies(l *logtest.Recorder, message string) (all []string) {
	for _, line := range l.Lines {
		if line["msg"] == message && line["body"] != nil {
			text, _ := json.Marshal(line["body"])
			all = append(all, string(text))
		}
	}
	return all
}

// With LogPayloads, the log shows request and response bodies, but never instance metadata.
func TestPayloadsAreShownWithoutMetadata(t *testing.T) {
	w, _ := newTraced(t, func(w *world) { w.settings.LogPayloads = true })
	req := w.secret()
	ref := w.ref(req, 1)
	l := logtest.NewRecorder(t, hidden)
	ctx := l.Into(t.Context())
	w.emulator.InjectOnce(gcpemulator.On("instances.insert"), gcpemulator.Fault{
		Status: 400, Reason: "invalid",
		Message: "Invalid value for field 'resource.metadata.items[0].value': '" + req.CloudInit + "'.",
	})

	if err := w.p.Create(ctx, req, ref); err == nil {
		t.Error("it was taken")
	}

	must(w.t, w.p.Create(ctx, req, ref))
	if inst, err := w.p.Get(ctx, ref); err != nil || inst.IP == "" { // Logging must not consume the response body.
		t.Errorf("%+v, %v", inst, err)
	}

	_, err := w.p.ListByTag(ctx)
	must(w.t, err)
	asked, answered := strings.Join(bodies(l, "request"), "\n"), strings.Join(bodies(l, "answer"), "\n")
	for _, want := range []string{
		`"metadata":"withheld"`, `"machineType":"zones/us-central1-a/machineTypes/e2-micro"`,
		// The disk has the same description as the VM, so that it can be attributed to its Proxy
		// after the VM is gone.
		fmt.Sprintf(`"initializeParams":{"description":"crawl.example.com/proxy %s/%s"`, req.Namespace, req.ProxyName),
	} {
		if !strings.Contains(asked, want) {
			t.Errorf("asked is %s\nwant %s in it", asked, want)
		}
	}

	for _, want := range []string{`"status":"RUNNING"`, "resource.metadata.items[0].value …"} {
		if !strings.Contains(answered, want) {
			t.Errorf("answered is %s\nwant %s in it", answered, want)
		}
	}
}

// A body that is too large or is not JSON is left out of the log, but still reaches the provider.
func TestPayloadsThatCannotBeJudgedAreWithheld(t *testing.T) {
	w := newT(t, gcpemulator.Options{})
	w.settings.LogPayloads = true
	w.fill(300)
	p := w.provider()
	l := logtest.NewRecorder(t, hidden)
	listing, err := p.ListByTag(l.Into(t.Context()))
	if err != nil || len(listing.Instances) != 300 {
		t.Errorf("%d listed, %v", len(listing.Instances), err)
	}
	if got := bodies(l, "answer"); len(got) != 2 || got[1] != `"withheld"` {
		t.Errorf("the bodies are %.200q", got)
	}

	l = logtest.NewRecorder(t, hidden)
	w.emulator.InjectOnce(gcpemulator.On("instances.get"), gcpemulator.Fault{Status: 200, HTML: true})
	_, _ = p.Get(l.Into(t.Context()), w.ref(w.request(), 1))
	if got := bodies(l, "answer"); len(got) == 0 || got[0] != `"withheld"` {
		t.Errorf("the bodies are %q", got)
	}

	// The request with the largest allowed cloud-init is still logged, without its metadata.
	l = logtest.NewRecorder(t, hidden)
	req := w.request()
	req.CloudInit = strings.Repeat("sentinel", 32<<10)
	must(w.t, p.Create(l.Into(t.Context()), req, w.ref(req, 1)))
	if got := bodies(l, "request"); len(got) != 1 || !strings.Contains(got[0], `"metadata":"withheld"`) {
		t.Errorf("the bodies are %.200q", got)
	}
}

// Logging bodies does not hide the error of a truncated response or a reset connection from the
// provider.
func TestPayloadsThatBreakOff(t *testing.T) {
	w := newT(t, gcpemulator.Options{})
	w.settings.LogPayloads = true
	l := logtest.NewRecorder(t, hidden)
	w.emulator.InjectOnce(gcpemulator.On("instances.get"), gcpemulator.Fault{
		Status: 200, Body: `{"id": "1", "status": "RUN`,
	})
	if _, err := w.provider().Get(l.Into(t.Context()), w.ref(w.request(), 1)); err == nil {
		t.Error("it was taken")
	}

	w.emulator.InjectOnce(gcpemulator.On("instances.get"), gcpemulator.Fault{Reset: true})
	if _, err := w.provider().Get(l.Into(t.Context()), w.ref(w.request(), 1)); err == nil {
		t.Error("it was taken")
	}
	if got := l.At(5, "msg"); !strings.Contains(strings.Join(got, ","), "no response") {
		t.Errorf("the lines are %q", got)
	}
}
