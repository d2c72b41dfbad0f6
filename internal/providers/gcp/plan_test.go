package gcp_test

import (
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/test/gcpemulator"
)

// Plan's errors name the invalid field and its value.
func TestPlanSaysWhatIsWrongWithAPlacement(t *testing.T) {
	w := newT(t, gcpemulator.Options{})
	w.extra = "regions: [us-central1, europe-west1]\n"
	p := w.provider()
	for _, tc := range []struct {
		reason string
		change func(*provider.CreateRequest)
		says   []string
	}{
		{"no zone", func(r *provider.CreateRequest) { r.Placement.Zone = "" }, []string{"placement.zone is missing"}},
		{
			"a region, no zone",
			func(r *provider.CreateRequest) { r.Placement = provider.Placement{Region: "us-central1"} },
			[]string{"placement.zone is missing"},
		},
		{
			"a zone given as region",
			func(r *provider.CreateRequest) { r.Placement = provider.Placement{Region: "us-central1-a"} },
			[]string{"placement.zone is missing", `placement.region "us-central1-a" is a zone`},
		},
		{
			"a region given as zone", func(r *provider.CreateRequest) { r.Placement.Zone = "us-central1" },
			[]string{`placement.zone "us-central1" is a region`, "us-central1-b"},
		},
		{
			"a zone as both", func(r *provider.CreateRequest) { r.Placement.Region = "us-central1-a" },
			[]string{`placement.region "us-central1-a" does not contain placement.zone "us-central1-a"`},
		},
		{
			"a zone of another region", func(r *provider.CreateRequest) { r.Placement.Region = "europe-west1" },
			[]string{`placement.region "europe-west1"`, `placement.zone "us-central1-a"`},
		},
		{
			"a zone outside of the entry's regions",
			func(r *provider.CreateRequest) { r.Placement.Zone = "asia-east1-a" },
			[]string{`placement.zone "asia-east1-a"`, "us-central1, europe-west1"},
		},
		{
			"no zone's name", func(r *provider.CreateRequest) { r.Placement.Zone = "us-central1-a/../b" },
			[]string{`placement.zone "us-central1-a/../b"`},
		},
		{
			"upper case", func(r *provider.CreateRequest) { r.Placement.Zone = "US-central1-a" },
			[]string{`placement.zone "US-central1-a"`},
		},
		{
			"no machine type", func(r *provider.CreateRequest) { r.Placement.MachineType = "" },
			[]string{"placement.machineType is missing"},
		},
		{
			"a path as machine type",
			func(r *provider.CreateRequest) { r.Placement.MachineType = "zones/b/machineTypes/e2-micro" },
			[]string{`placement.machineType "zones/b/machineTypes/e2-micro"`},
		},
		{
			"no image", func(r *provider.CreateRequest) { r.Placement.Image = "" },
			[]string{"placement.image is missing"},
		},
		{
			"no image's name", func(r *provider.CreateRequest) { r.Placement.Image = "debian 12" },
			[]string{`placement.image "debian 12"`},
		},
		{"port 0", func(r *provider.CreateRequest) { r.Port = 0 }, []string{"port 0"}},
		{"port 65536", func(r *provider.CreateRequest) { r.Port = 65536 }, []string{"port 65536"}},
		{"another name", func(r *provider.CreateRequest) { r.Name = provider.NameFromUID("x") }, []string{"name"}},
		{
			"a UID that is no label",
			func(r *provider.CreateRequest) { r.UID = "A.B"; r.Name = provider.NameFromUID(r.UID) },
			[]string{`"A.B"`},
		},
		{"no UID", func(r *provider.CreateRequest) { r.UID = ""; r.Name = provider.NameFromUID("") }, []string{"uid"}},
		{"a spec mark that is no label", func(r *provider.CreateRequest) { r.Spec = "V1" }, []string{`"V1"`}},
		{
			"cloud-init that is no text",
			func(r *provider.CreateRequest) { r.CloudInit = "\x1f\x8b\x08 sentinel" },
			[]string{"cloudInit", "UTF-8"},
		},
		// 128 Ki characters of two bytes each, plus one byte, exceed the limit of 256 KiB.
		{
			"cloud-init of too many bytes",
			func(r *provider.CreateRequest) { r.CloudInit = strings.Repeat("é", 128<<10) + "#" },
			[]string{"cloudInit has 262145 bytes", "262144"},
		},
	} {
		req := w.request()
		tc.change(&req)
		_, err := p.Plan(t.Context(), req)
		expect(t, tc.reason, err, provider.ErrPermanent, "", append(tc.says, "provider "+entry+": plan: ")...)
		if err != nil && strings.Contains(err.Error(), "sentinel") {
			t.Errorf("%s: %v repeats the cloud-init", tc.reason, err)
		}
		expect(t, tc.reason+", created", p.Create(t.Context(), req, w.ref(req, 1)),
			provider.ErrPermanent, "", tc.says...)
	}

	req := w.request()
	req.Placement.Region = "us-central1"
	if id, err := p.Plan(t.Context(), req); err != nil || id != w.ref(req, 1).ID {
		t.Errorf("a zone with its region is planned as %q, %v", id, err)
	}
	if calls := w.emulator.AllCalls(); len(calls) > 0 {
		t.Errorf("there were calls: %v", calls)
	}
}

func TestTheLargestCloudInitArrives(t *testing.T) {
	w := newT(t, gcpemulator.Options{})
	p := w.provider()
	want := strings.Repeat("é", 128<<10)
	ref, _ := w.create(p, func(r *provider.CreateRequest) { r.CloudInit = want })
	if got := w.vm(ref).Metadata.Items; len(got) != 1 || *got[0].Value != want {
		t.Errorf("%d items", len(got))
	}
}
