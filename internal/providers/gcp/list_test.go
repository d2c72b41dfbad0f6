package gcp_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	compute "google.golang.org/api/compute/v1"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/test/gcpemulator"
)

// fill adds n instances of this installation to the emulator, spread over two zones, and returns
// their sorted IDs.
func (w *world) fill(n int) (ids []string) {
	for i := range n {
		uid := fmt.Sprintf("10000000-0000-4000-8000-%012d", i)
		ids = append(ids,
			gcpemulator.ID("project-a", []string{"us-central1-a", "us-central1-b"}[i%2], provider.NameFromUID(uid)))
		w.emulator.Place(ids[i], marked(uid, 1))
	}
	slices.Sort(ids)
	return ids
}

// foreign adds n VMs that do not belong to the operator.
func (w *world) foreign(n int) {
	for i := range n {
		w.emulator.Place(gcpemulator.ID("project-a", "us-central1-a", fmt.Sprintf("other-%d", i)),
			map[string]string{"team": "another"})
	}
}

func TestEveryPageIsListed(t *testing.T) {
	for name, opts := range map[string]gcpemulator.Options{
		"as the API cuts them": {}, "full pages": {DensePages: true},
	} {
		t.Run(name, func(t *testing.T) {
			w := newT(t, opts)
			ids := w.fill(1100)
			w.foreign(700) // enough for a whole page on which nothing matches the filter
			w.emulator.SetEmptyPages(2)
			l, err := w.provider().ListByTag(t.Context())
			must(w.t, err)

			var got []string
			for _, inst := range l.Instances {
				got = append(got, inst.ID)
			}

			if !slices.Equal(got, ids) || len(l.Unread) > 0 {
				t.Errorf("%d listed, %q unread", len(got), l.Unread)
			}
		})
	}
}

func TestAListThatGoesInCirclesIsAnError(t *testing.T) {
	w := newT(t, gcpemulator.Options{})
	p := w.provider()
	ref, _ := w.create(p)
	w.emulator.SetLoopingPages(true)
	_, err := p.ListByTag(t.Context())
	expect(t, "ListByTag", err, provider.ErrTransient, "", "too many pages or repeated a page token")

	_, err = p.Get(t.Context(), w.ref(w.request(), 1))
	expect(t, "Get, which lists operations", err, provider.ErrTransient, "", "too many pages or repeated a page token")
	w.emulator.SetLoopingPages(false)
	w.expect(t, "later", p, ref, "Running")
}

// If one page fails, the whole list fails, because the earlier pages are incomplete.
func TestAPageThatFails(t *testing.T) {
	w := newT(t, gcpemulator.Options{})
	w.fill(600)
	p := w.provider()
	for _, call := range []string{"disks.aggregatedList", "instances.aggregatedList"} {
		n := 0
		remove := w.emulator.Inject(gcpemulator.On(call), gcpemulator.Fault{OnCall: func() {
			if n++; n == 1 {
				w.emulator.InjectOnce(gcpemulator.On(call), gcpemulator.Fault{Status: 500})
			}
		}})

		l, err := p.ListByTag(t.Context())
		expect(t, call, err, provider.ErrTransient, "", "500")
		if len(l.Instances) > 0 || n != 2 {
			t.Errorf("%s: %d listed, with the call %d", call, len(l.Instances), n)
		}
		remove()
	}
}

func TestZonesThatCannotBeReachedAreUnread(t *testing.T) {
	for name, how := range map[string]gcpemulator.Unreachable{
		"the scope warns":      gcpemulator.ScopeWarns,
		"the scope is missing": gcpemulator.ScopeMissing,
	} {
		t.Run(name, func(t *testing.T) {
			w := newT(t, gcpemulator.Options{})
			p := w.provider()
			here, _ := w.create(p)
			there, _ := w.create(p, func(r *provider.CreateRequest) { r.Placement.Zone = "europe-west1-b" })
			w.emulator.SetUnreachable("project-a", "europe-west1-b", how)
			shown, unread := w.list(p)
			if !slices.Equal(shown, []string{"Running " + here.ID}) ||
				!slices.Equal(unread, []string{"zones/europe-west1-b"}) {
				t.Errorf("listed is %q, unread %q", shown, unread)
			}

			w.advance(past)
			_, err := p.Get(t.Context(), there)
			expect(t, "Get", err, provider.ErrTransient, "", "503")
			expect(t, "Delete", p.Delete(t.Context(), there), provider.ErrTransient, "", "503")
			w.emulator.SetUnreachable("project-a", "europe-west1-b", gcpemulator.Reachable)
			if shown, unread := w.list(p); len(shown) != 2 || len(unread) > 0 {
				t.Errorf("listed is %q, unread %q", shown, unread)
			}
		})
	}
}

func TestOnlyScopesInTheProvidersRegionsAreUnread(t *testing.T) {
	const link = "https://www.googleapis.com/compute/v1/projects/project-a/"
	w := newT(t, gcpemulator.Options{})
	w.extra = "regions: [us-central1]\n"
	p := w.provider()

	for scope, want := range map[string][]string{
		"zones/europe-west1-b":        nil,
		link + "zones/europe-west1-b": nil,
		"regions/europe-west1":        nil,
		"zones/us-central1-b":         {"zones/us-central1-b"},
		"regions/us-central1":         {"projects"},
		"zones/UNKNOWN":               {"projects"},
		"projects/project-a1":         {"projects"},
		"global":                      {"projects"},
	} {
		w.emulator.InjectOnce(gcpemulator.On("disks.aggregatedList"), gcpemulator.Fault{
			Status: 200, Body: `{"unreachables": ["` + scope + `"]}`,
		})
		if _, unread := w.list(p); !slices.Equal(unread, want) {
			t.Errorf("%s: unread is %q, want %q", scope, unread, want)
		}
	}
}

// A warning that names no zone marks the whole project as unread.
func TestAWarningOfTheWholeList(t *testing.T) {
	for _, call := range []string{"disks.aggregatedList", "instances.aggregatedList"} {
		for code, want := range map[string][]string{
			"NO_RESULTS_ON_PAGE": nil, "UNREACHABLE": {"projects"}, "PARTIAL_SUCCESS": {"projects"},
		} {
			w := newT(t, gcpemulator.Options{})
			p := w.provider()
			w.emulator.InjectOnce(gcpemulator.On(call), gcpemulator.Fault{
				Status: 200, Body: `{"warning": {"code": "` + code + `"}}`,
			})
			if _, unread := w.list(p); !slices.Equal(unread, want) {
				t.Errorf("%s with %s: unread is %q, want %q", call, code, unread, want)
			}
		}
	}
}

// Lists lag behind. Get finds a VM that is not listed yet, and deleting a VM that is gone but still
// listed succeeds.
func TestGetAndDeleteWorkWhileTheListIsStale(t *testing.T) {
	w := newT(t, gcpemulator.Options{ListLag: 30 * time.Second})
	p := w.provider()
	ref, _ := w.create(p)
	shown, unread := w.list(p)
	if len(shown) > 0 || len(unread) > 0 {
		t.Errorf("listed is %q, unread %q", shown, unread)
	}

	w.expect(t, "not listed yet", p, ref, "Running")
	w.advance(time.Minute)
	if shown, _ := w.list(p); len(shown) != 1 {
		t.Errorf("listed is %q", shown)
	}

	must(w.t, p.Delete(t.Context(), ref))
	w.expect(t, "gone", p, ref, "not_found")
	l, err := p.ListByTag(t.Context())
	must(w.t, err)

	for _, inst := range l.Instances {
		must(w.t, p.Delete(t.Context(), provider.Ref{
			ID: inst.ID, UID: inst.Marks.UID, Attempt: inst.Marks.Attempt, Identity: inst.Identity,
		}))
	}

	if n := len(w.operations("delete")); len(l.Instances) != 1 || n != 1 {
		t.Errorf("%d listed, %d removals", len(l.Instances), n)
	}
}

// A disk without a VM is listed as Provisioning until it is older than any Create can last, because
// its VM may be about to appear.
func TestYoungDisksAreNoRests(t *testing.T) {
	w := newT(t, gcpemulator.Options{})
	p := w.provider()
	ref, _ := w.create(p)
	w.emulator.LoseMain(ref.ID)
	if shown, _ := w.list(p); !slices.Equal(shown, []string{"Provisioning " + ref.ID}) {
		t.Errorf("at once: %q", shown)
	}

	w.advance(past)
	if shown, _ := w.list(p); !slices.Equal(shown, []string{"Terminated " + ref.ID}) {
		t.Errorf("later: %q", shown)
	}
}

// If a VM and a leftover disk have the same name, the list reports the VM, whichever was created first.
func TestTheVMCountsBeforeItsDisk(t *testing.T) {
	w := newT(t, gcpemulator.Options{})
	p := w.provider()
	ref, req := w.create(p)
	w.emulator.LoseMain(ref.ID)
	w.insert("us-central1-a", &compute.Instance{Name: req.Name,
		Labels: marked(req.UID, 2), Disks: []*compute.AttachedDisk{{
			Boot: true, InitializeParams: &compute.AttachedDiskInitializeParams{DiskName: "another"},
		}}})

	l, err := p.ListByTag(t.Context())
	must(w.t, err)
	if len(l.Instances) != 1 || l.Instances[0].State != provider.StateRunning || l.Instances[0].Marks.Attempt != 2 {
		t.Errorf("listed is %+v", l.Instances)
	}
}
