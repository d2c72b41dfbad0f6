package gcp_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/test/gcpemulator"
)

// A disk from an earlier attempt is reported as Terminated, even while the next attempt's insert
// may be pending.
func TestTheDiskOfAnotherAttempt(t *testing.T) {
	w := newT(t, gcpemulator.Options{})
	p := w.provider()
	ref, req := w.create(p)
	w.emulator.LoseMain(ref.ID)
	w.advance(past)
	if inst := w.get(p, w.ref(req, 2)); inst.State != provider.StateTerminated || inst.Marks.Attempt != 1 {
		t.Errorf("it is %+v", inst)
	}
}

// A disk without a VM is reported as Provisioning while the insert operation is running, however
// long that takes.
func TestTheDiskOfACreationThatRuns(t *testing.T) {
	w := newT(t, gcpemulator.Options{Delays: gcpemulator.Delays{Insert: 10 * time.Minute}})
	p := w.provider()
	ref, _ := w.create(p)
	w.emulator.LoseMain(ref.ID)
	w.advance(past)
	if inst := w.get(p, ref); inst.State != provider.StateProvisioning ||
		inst.Message != "the creation is in progress" || inst.Marks.Attempt != 1 {
		t.Errorf("it is %+v", inst)
	}
}

// A new disk can take the name between Delete's read and its request. The new disk survives,
// because it has another numeric ID.
func TestDeleteSparesTheDiskThatHasTakenTheName(t *testing.T) {
	w := newT(t, gcpemulator.Options{})
	p := w.provider()
	ref, req := w.create(p)
	w.emulator.LoseMain(ref.ID)
	w.emulator.InjectOnce(gcpemulator.On("disks.delete"), gcpemulator.Fault{OnCall: func() {
		if _, err := w.sdk().Disks.Delete("project-a", "us-central1-a",
			req.Name).Context(t.Context()).Do(); err != nil {
			t.Errorf("the first disk: %v", err)
		}
		if err := w.provider().Create(t.Context(), req, w.ref(req, 2)); err != nil {
			t.Errorf("Create: %v", err)
		}
		w.emulator.LoseMain(ref.ID)
	}})

	must(w.t, p.Delete(t.Context(), ref))
	if inst := w.get(p, ref); inst.Marks.Attempt != 2 || inst.State != provider.StateTerminated {
		t.Errorf("it is %+v", inst)
	}
}

// A leftover disk outside the configured regions is not listed, because it belongs to another provider.
func TestRestsOfOtherRegionsAreNotListed(t *testing.T) {
	w := newT(t, gcpemulator.Options{})
	ref, _ := w.create(w.provider(), func(r *provider.CreateRequest) { r.Placement.Zone = "europe-west1-b" })
	w.emulator.LoseMain(ref.ID)
	w.advance(past)

	for extra, want := range map[string][]string{"": {"Terminated " + ref.ID}, "regions: [us-central1]\n": nil} {
		w.extra = extra
		if shown, _ := w.list(w.provider()); !slices.Equal(shown, want) {
			t.Errorf("%q: listed is %q, want %q", extra, shown, want)
		}
	}
}

// An operation can fail without error details. It is then classified by its HTTP status alone.
func TestACreationThatFailedWithoutAReason(t *testing.T) {
	for status, want := range map[int]string{503: "Failed transient", 400: "Failed permanent", 200: "not_found"} {
		w := newT(t, gcpemulator.Options{})
		p := w.provider()
		ref, req := w.create(p)
		w.emulator.Vanish(ref.ID)
		w.emulator.InjectOnce(gcpemulator.On("zoneOperations.list"), gcpemulator.Fault{Status: 200, Body: fmt.Sprintf(
			`{"items": [{"name": "o", "operationType": "insert", "clientOperationId": %q, "targetId": "7", "status": "DONE", "insertTime": "2024-05-01T05:00:00-07:00", "httpErrorStatusCode": %d}]}`,
			provider.CreateToken(req.UID, 1), status)})
		w.expect(t, fmt.Sprint(status), p, ref, want)
	}
}
