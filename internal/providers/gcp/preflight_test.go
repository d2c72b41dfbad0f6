package gcp_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/test/gcpemulator"
)

func TestPreflight(t *testing.T) {
	type scene struct {
		*world
		provider.PreflightRequest
	}

	const reachable = "firewall: {manage: true, sourceRanges: [198.18.0.0/24]}\n"
	deny := func(status int, calls ...string) func(*scene) {
		return func(s *scene) {
			for _, call := range calls {
				s.emulator.Inject(gcpemulator.On(call), gcpemulator.Fault{Status: status, Reason: "forbidden"})
			}
		}
	}

	withRule := func(s *scene) {
		s.firewall = reachable
		s.create(s.provider())
		s.advance(time.Minute)
	}

	const custom = "network: projects/project-b/global/networks/shared\n"
	const subnetwork = "subnetworks: {us-central1: projects/project-b/regions/us-central1/subnetworks/crawlers}\n"
	configure := func(keys string, denied ...string) func(*scene) {
		return func(s *scene) {
			s.emulator.SetNetworks("project-b", gcpemulator.Network{
				Name: "shared", Subnetworks: map[string]string{"us-central1": "crawlers"},
			})
			s.firewall += keys
			deny(403, denied...)(s)
		}
	}
	withoutPlacement := func(keys string) func(*scene) {
		return func(s *scene) {
			configure(keys)(s)
			s.Placement = provider.Placement{}
		}
	}

	for _, tc := range []struct {
		name   string
		change func(*scene)
		// want lists the expected prefixes of the report's lines. No other finding may be a failure.
		want []string
	}{
		{"a working project", func(*scene) {}, []string{
			"ok credentials", "unchecked permissions", "unchecked firewall", "ok network", "ok location",
			"ok machine-type", "ok image", "ok quota", "unchecked stock", "unchecked price",
		}},
		{"wrong credentials", deny(401, "disks.aggregatedList"), []string{"failed credentials"}},
		{"no list", deny(403, "instances.aggregatedList"), []string{"failed permissions"}},
		{"only the required permissions",
			deny(403, "machineTypes.get", "images.getFromFamily", "regions.list"), []string{
				"unchecked machine-type: this needs the optional permission compute.machineTypes.get",
				"unchecked image", "unchecked quota",
			}},
		{
			"no operations", deny(403, "zoneOperations.list"),
			[]string{"warning permissions: without compute.zoneOperations.list"},
		},
		{
			"no default network", func(s *scene) { s.emulator.SetNetworks("project-a") },
			[]string{"failed network: projects/project-a has no network default"},
		},
		{
			"a shared network", configure(custom + subnetwork),
			[]string{"ok network: the network shared", "ok network: the subnetwork crawlers"},
		},
		{
			"no subnetwork", configure(custom),
			[]string{"failed network: the custom-mode network shared needs a subnetwork in us-central1"},
		},
		{
			"no subnetwork and no placement", withoutPlacement(custom),
			[]string{"failed network: the custom-mode network"},
		},
		{
			"a subnetwork and no placement", withoutPlacement(custom + subnetwork),
			[]string{"ok network: the subnetwork"},
		},
		{
			"an unknown subnetwork", configure(custom + strings.Replace(subnetwork, "crawlers", "none", 1)),
			[]string{"failed network: projects/project-b has no subnetwork none"},
		},
		{
			"a subnetwork of another network", configure(subnetwork),
			[]string{"failed network: the subnetwork crawlers belongs to"},
		},
		{"unreadable networks", configure(custom+subnetwork, "networks.get", "subnetworks.get"), []string{
			"unchecked network: this needs the optional permission compute.networks.get",
			"unchecked network: this needs the optional permission compute.subnetworks.get",
		}},
		{"an outage", deny(503, "regions.list"), []string{"failed quota"}},
		{"a region for a zone", func(s *scene) { s.Placement.Zone = "us-central1" }, []string{"failed placement"}},
		{"an unknown zone", func(s *scene) { s.Placement.Zone = "us-central1-z" }, []string{"failed location"}},
		{"an unknown type", func(s *scene) { s.Placement.MachineType = "e2-none" }, []string{"failed machine-type"}},
		{"an unknown family", func(s *scene) { s.Placement.Image += "-none" }, []string{"failed image"}},
		{"an image by name", func(s *scene) {
			s.Placement.Image = "https://www.googleapis.com/compute/v1/projects/debian-cloud/global/images/debian-12-bookworm-v20240415"
		}, []string{"ok image"}},
		{
			"too few CPUs", func(s *scene) { s.emulator.SetQuota("project-a", "us-central1", "CPUS", 1) },
			[]string{"failed quota: 0 of 1 CPUS"},
		},
		{
			"no addresses",
			func(s *scene) { s.emulator.SetQuota("project-a", "us-central1", "IN_USE_ADDRESSES", 0) },
			[]string{"failed quota: 0 of 0 IN_USE_ADDRESSES"},
		},
		{
			"no rule yet", func(s *scene) { s.firewall = reachable },
			[]string{"unchecked firewall: the operator creates"},
		},
		{"a rule", withRule, []string{"ok firewall"}},
		{"a rule for another port", func(s *scene) { withRule(s); s.Port = 8080 }, []string{"warning firewall"}},
		{
			"an unreadable rule", func(s *scene) { s.firewall = reachable; deny(403, "firewalls.get")(s) },
			[]string{"failed firewall"},
		},
		{
			"documentation ranges",
			func(s *scene) { s.firewall = strings.Replace(reachable, "198.18.0", "192.0.2", 1) },
			[]string{"failed firewall"},
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			s := &scene{newT(t, gcpemulator.Options{}),
				provider.PreflightRequest{Port: 3128, Placement: provider.Placement{
					Zone: "us-central1-a", MachineType: "e2-micro",
					Image: "projects/ubuntu-os-cloud/global/images/family/ubuntu-2404-lts-amd64",
				}}}
			tc.change(s)

			changes := func() (n int) {
				for _, call := range []string{
					"instances.insert", "instances.delete", "firewalls.insert",
					"firewalls.update", "firewalls.patch", "firewalls.delete",
				} {
					n += s.emulator.Calls(call)
				}
				return n
			}
			before := changes()

			var lines []string
			for _, f := range s.provider().Preflight(t.Context(), s.PreflightRequest) {
				line := fmt.Sprintf("%s %s: %s", f.Result, f.Subject, f.Message)
				if lines = append(lines, line); f.Result == provider.ResultFailed &&
					!strings.HasPrefix(line, tc.want[0]) {
					t.Errorf("unexpected: %s", line)
				}
			}

			for _, want := range tc.want {
				if !slices.ContainsFunc(lines, func(line string) bool { return strings.HasPrefix(line, want) }) {
					t.Errorf("want %s, got\n%s", want, strings.Join(lines, "\n"))
				}
			}

			if changes() != before {
				t.Error("the checks changed the project")
			}
		})
	}
}
