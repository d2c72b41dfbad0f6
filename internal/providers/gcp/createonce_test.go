package gcp_test

import (
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/test/gcpemulator"
)

// The request ID of an insert depends only on the Proxy's UID and the attempt, so every process
// sends the same ID for an attempt.
func TestTheTokenIsOfUIDAndAttempt(t *testing.T) {
	w := newT(t, gcpemulator.Options{})
	p := w.provider()
	ref, req := w.create(p)
	for attempt := int64(1); attempt < 3; attempt++ {
		ops := w.operations("insert")
		token := ops[len(ops)-1].ClientOperationId
		if id, err := uuid.Parse(token); err != nil || id.Version() != 5 ||
			token != provider.CreateToken(req.UID, attempt) {
			t.Errorf("attempt %d has token %s, %v", attempt, token, err)
		}

		must(w.t, p.Delete(t.Context(), ref))
		ref = w.ref(req, attempt+1)
		must(w.t, p.Create(t.Context(), req, ref))
	}
}

// If the API rejects a reused request ID because the request has changed, the first insert was
// accepted, so Create succeeds.
func TestTheSameAttemptWithOtherWordsIsTheFirst(t *testing.T) {
	w := newT(t, gcpemulator.Options{Delays: gcpemulator.Delays{Show: 20 * time.Second}})
	p := w.provider()
	ref, req := w.create(p, func(r *provider.CreateRequest) { r.CloudInit = "first" })
	req.CloudInit, req.Spec = "second", "v1-other"
	if err := p.Create(t.Context(), req, ref); err != nil {
		t.Errorf("Create: %v", err)
	}

	w.advance(time.Minute)
	if got := *w.vm(ref).Metadata.Items[0].Value; got != "first" || w.get(p, ref).Marks.Spec == req.Spec {
		t.Errorf("there is %q", got)
	}
}

func TestWhatTheAPIDoesNotTakeIsPermanentAndNamed(t *testing.T) {
	for _, tc := range []struct {
		reason string
		change func(*provider.CreateRequest)
		says   []string
	}{
		{
			"a zone that is not there", func(r *provider.CreateRequest) { r.Placement.Zone = "us-central1-z" },
			[]string{`placement.zone "us-central1-z"`, "project-a"},
		},
		{
			"a machine type that is not there",
			func(r *provider.CreateRequest) { r.Placement.MachineType = "e9-micro" },
			[]string{"machineType", "e9-micro"},
		},
		{
			"an image that is not there",
			func(r *provider.CreateRequest) { r.Placement.Image = "projects/debian-cloud/global/images/sarge" },
			[]string{"sarge"},
		},
		{
			"an image that is none", func(r *provider.CreateRequest) { r.Placement.Image = "sarge" },
			[]string{"sourceImage", "sarge"},
		},
	} {
		w := newT(t, gcpemulator.Options{})
		p := w.provider()
		req := w.request()
		tc.change(&req)
		ref := w.ref(req, 1)
		expect(t, tc.reason, p.Create(t.Context(), req, ref), provider.ErrPermanent, "", tc.says...)
		if left := w.left(); len(left) > 0 {
			t.Errorf("%s: %q is left", tc.reason, left)
		}

		w.expect(t, tc.reason+", within the window", p, ref, "Provisioning")
		w.advance(past)
		w.expect(t, tc.reason+", later", p, ref, "not_found")
		must(w.t, p.Delete(t.Context(), ref))
	}
}
