package clouds

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/cloudvm"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/preflight"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/registry"
	"github.com/egress-proxies/egress-proxies-operator/test/fakecloud"
)

const reachable = "firewall: {manage: true, sourceRanges: [198.18.0.0/24]}"

// preflight returns one line for each finding, and fails the test if the checks have changed anything.
func (w *world) preflight(t *testing.T, p provider.Provider, req preflight.Request) (lines []string) {
	t.Helper()
	before := len(w.Requests())
	runner := preflight.Runner{Lookup: func(string) (registry.Handle, bool) { return registry.Handle{Provider: p}, true }}
	req.Port = cmp.Or(req.Port, 3128)
	report, err := runner.Run(t.Context(), req)
	must(t, err)

	for _, r := range w.Requests()[before:] {
		if !slices.Contains([]fakecloud.Op{fakecloud.OpList, fakecloud.OpOther, fakecloud.OpDryRun}, r.Op) {
			t.Errorf("the checks sent a request to %s", r.Op)
		}
	}
	if report.Account == "" || !strings.HasPrefix(w.Kind.Target(), report.Account) {
		t.Errorf("the account is %q", report.Account)
	}

	for _, f := range report.Findings {
		lines = append(lines, fmt.Sprintf("%s %s: %s", f.Result, f.Subject, f.Message))
		if strings.Contains(f.Message, "sentinel") {
			t.Errorf("a secret is shown: %s", f.Message)
		}
	}
	return lines
}

func requestAt(at provider.Placement) preflight.Request {
	return preflight.Request{Placement: at}
}

func TestPreflightOfAWorkingAccount(t *testing.T) {
	const hetznerOrDigitalOcean = "ok credentials, unchecked permissions, ok firewall, %s quota, ok location, ok machine-type, ok stock, ok image, ok price, ok health"
	want := map[fakecloud.Kind]string{
		fakecloud.Hetzner:      fmt.Sprintf(hetznerOrDigitalOcean, "unchecked"),
		fakecloud.DigitalOcean: fmt.Sprintf(hetznerOrDigitalOcean, "ok"),
		fakecloud.AWS: "ok credentials, ok permissions, unchecked permissions, ok firewall, unchecked quota, ok location, ok machine-type, " +
			"unchecked stock, ok image, unchecked price, ok health",
	}
	price := map[fakecloud.Kind]string{
		fakecloud.Hetzner: "0.0088 EUR an hour, and 0.0008 for the IPv4 address", fakecloud.DigitalOcean: "0.00893 USD an hour", fakecloud.AWS: "by the second",
	}

	eachCloud(t, fakecloud.Options{}, func(t *testing.T, w *world) {
		w.extra = reachable
		p := w.provider()
		w.list(p) // The list creates the firewall.

		lines := w.preflight(t, p, requestAt(w.Kind.Placement(0)))

		var results []string
		for _, line := range lines {
			result, _, _ := strings.Cut(line, ":")
			results = append(results, result)
		}
		if text := strings.Join(lines, "\n"); strings.Join(results, ", ") != want[w.Kind] || !strings.Contains(text, price[w.Kind]) {
			t.Errorf("got\n%s\nwant %s", text, want[w.Kind])
		}
		if len(w.Machines()) > 0 {
			t.Errorf("the checks created %v", w.Machines())
		}
	})
}

func TestPreflightFinds(t *testing.T) {
	type scenario struct {
		*world
		req preflight.Request
		// edit replaces a part of the configuration.
		edit [2]string
		// listed runs after a list, which synchronizes the firewall. If it is nil, no list is made.
		listed func()
	}
	only := func(kinds ...fakecloud.Kind) []fakecloud.Kind { return kinds }
	const aws, hetzner, digitalOcean = fakecloud.AWS, fakecloud.Hetzner, fakecloud.DigitalOcean

	for _, tc := range []struct {
		name   string
		kinds  []fakecloud.Kind
		change func(*scenario)
		// Some line must begin with want and contain mention. No other subject may fail.
		want, mention string
	}{
		{"a wrong secret", nil, func(s *scenario) { s.useSecret("sentinel-wrong") }, "failed credentials", "401"},
		{"nothing passes after it", nil, func(s *scenario) { s.useSecret("sentinel-wrong") }, "unchecked image", "another check failed"},
		{"another account", nil, func(s *scenario) { s.useSecret(fakecloud.OtherSecret) }, "failed credentials", ""},
		{"an unknown SSH key", only(digitalOcean), func(s *scenario) { s.edit = [2]string{"3b:16", "00:16"} }, "failed credentials", "sshKeys[0]"},
		{"no list", nil, func(s *scenario) { s.Deny("GET /servers", "GET /v2/droplets", "DescribeInstances") }, "failed permissions", "403"},
		{"a read-only token", only(hetzner), func(s *scenario) { s.Deny("POST /") }, "failed permissions", "Read & Write"},
		{"no launch", only(aws), func(s *scenario) { s.Deny("RunInstances") }, "failed permissions", "UnauthorizedOperation"},
		{"a missing scope", only(digitalOcean), func(s *scenario) { s.Deny("GET /v2/images") }, "failed image", "403"},
		{"an optional permission", only(aws), func(s *scenario) { s.Deny("DescribeInstanceTypeOfferings") }, "unchecked stock", "ec2:DescribeInstanceTypeOfferings"},
		{"no placement", nil, func(s *scenario) { s.req = preflight.Request{} }, "unchecked stock", "needs a placement"},
		{"a malformed placement", nil, func(s *scenario) { s.req.Placement.MachineType = "A B" }, "failed placement", "placement.machineType"},
		{"an unknown region", only(hetzner, digitalOcean), func(s *scenario) { s.req.Placement.Region = "mars1" }, "failed location", "1, "},
		{"a subnet in another zone", only(aws), func(s *scenario) { s.edit = [2]string{"subnet-0000000a", "subnet-0000000c"} }, "failed location", "not a subnet in that zone"},
		{"an unknown type", nil, func(s *scenario) { s.req.Placement.MachineType = fakecloud.MissingType }, "failed machine-type", fakecloud.MissingType},
		{"an unknown image", nil, func(s *scenario) { s.req.Placement.Image = fakecloud.MissingImage }, "failed image", fakecloud.MissingImage},
		{"a deprecated image", only(hetzner), func(s *scenario) { s.req.Placement.Image = fakecloud.DeprecatedImage }, "warning image", "is deprecated"},
		{"listed as sold out here", only(hetzner), func(s *scenario) { s.SetAccount(fakecloud.Account{SoldOut: []string{"cx23 fsn1"}}) }, "warning stock", "but in nbg1"},
		{"listed as sold out everywhere", only(hetzner), func(s *scenario) { s.SetAccount(fakecloud.Account{SoldOut: []string{"cx23"}}) }, "warning stock", "--fallback-machine-type"},
		{"no stock here", only(digitalOcean), func(s *scenario) {
			s.SetAccount(fakecloud.Account{SoldOut: []string{s.req.Placement.MachineType + " " + s.req.Placement.Region}})
		}, "failed stock", "but in "},
		{"a withdrawn type", only(aws, digitalOcean), func(s *scenario) { s.SetAccount(fakecloud.Account{Withdrawn: []string{s.req.Placement.MachineType}}) }, "failed stock", "choose another"},
		{"a full account", only(digitalOcean), func(s *scenario) {
			s.SetAccount(fakecloud.Account{Limit: 1})
			s.Place(fakecloud.Machine{Name: "web"})
		}, "failed quota", "1 of 1 Droplets"},
		{"a quota in the dry run", only(aws), func(s *scenario) { s.always(fakecloud.OpDryRun, fakecloud.Fault{Refuse: fakecloud.Quota}) }, "failed quota", "VcpuLimitExceeded"},
		{"own rules", only(hetzner, digitalOcean), func(*scenario) {}, "unchecked firewall", "does not manage"},
		{"an own group", only(aws), func(*scenario) {}, "ok firewall", fakecloud.OwnGroup},
		{"a closed own group", only(aws), func(s *scenario) { s.req.Port = 8080 }, "failed firewall", "8080"},
		{"a closed port", nil, func(s *scenario) { s.extra, s.req.Port = reachable, 8080 }, "failed firewall", "firewall.ports [3128]; use one of those ports"},
		{"documentation ranges", nil, func(s *scenario) { s.extra = strings.Replace(reachable, "198.18.0", "192.0.2", 1) }, "failed firewall", "documentation"},
		{"no firewall yet", nil, func(s *scenario) { s.extra = reachable }, "warning firewall", "not as configured"},
		{"an edited firewall", nil, func(s *scenario) {
			s.extra, s.listed = reachable, func() { s.Firewalls(func(f *fakecloud.Firewall) { f.Inbound = nil }) }
		}, "warning firewall", "not as configured"},
		{"a foreign firewall", nil, func(s *scenario) {
			s.extra, s.listed = reachable, func() { s.Firewalls(func(f *fakecloud.Firewall) { f.Labels = nil }) }
		}, "failed firewall", "ownership label"},
		{"a firewall that cannot be created", nil, func(s *scenario) {
			s.Deny("POST /firewalls", "POST /v2/firewalls", "CreateSecurityGroup")
			s.extra, s.listed = reachable, func() {}
		}, "failed firewall", "403"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			eachCloud(t, fakecloud.Options{}, func(t *testing.T, w *world) {
				w.extra = "firewall: {existingSourceRanges: [198.18.0.0/24]}"
				s := &scenario{world: w, req: requestAt(w.Kind.Placement(0))}
				tc.change(s)
				p, err := w.build(strings.Replace(w.config(), s.edit[0], s.edit[1], 1), "cloud", owner)
				must(t, err)

				if s.listed != nil {
					w.list(p)
					s.listed()
				}

				lines := w.preflight(t, p, s.req)

				wanted := func(line string) bool {
					return strings.HasPrefix(line, tc.want+":") && strings.Contains(line, tc.mention)
				}
				unexpected := func(line string) bool {
					return strings.HasPrefix(line, "failed") && !wanted(line) && !strings.HasPrefix(line, "failed credentials: ")
				}
				if !slices.ContainsFunc(lines, wanted) || slices.ContainsFunc(lines, unexpected) {
					t.Errorf("want %s with %q, got\n%s", tc.want, tc.mention, strings.Join(lines, "\n"))
				}
			}, tc.kinds...)
		})
	}
}

func TestPreflightFindsLeftovers(t *testing.T) {
	eachCloud(t, fakecloud.Options{}, func(t *testing.T, w *world) {
		p := w.provider()
		ref := w.create(p, w.request())
		w.create(p, w.request())
		expect := func(want string) {
			t.Helper()
			if lines := w.preflight(t, p, preflight.Request{ProxyUID: ref.UID}); len(lines) != 1 || !strings.HasPrefix(lines[0], want) {
				t.Errorf("got %q, want %s", lines, want)
			}
		}

		expect("failed leftovers: " + ref.ID)

		w.Vanish(ref.ID)
		expect("ok leftovers")

		w.always(fakecloud.OpList, fakecloud.Fault{Refuse: fakecloud.Broken})
		expect("failed leftovers")
	})
}

// Repeated preflight checks are stopped by the rate limiter while creations still have their half
// of the budget.
func TestPreflightLeavesTheRateLimitToCreations(t *testing.T) {
	eachCloud(t, fakecloud.Options{}, func(t *testing.T, w *world) {
		p, err := w.Kind.Build(w.config(), provider.Options{Name: "cloud", Owner: owner, Window: w.window}, cloudvm.Settings{Transport: w.Cloud})
		must(t, err)

		for range 250 { // The bucket holds 360.
			w.list(p)
		}

		before := len(w.Requests())
		if lines := w.preflight(t, p, requestAt(w.Kind.Placement(0))); !strings.Contains(lines[0], "rate limit") || len(w.Requests()) != before {
			t.Errorf("%d requests, and %q", len(w.Requests())-before, lines)
		}
	}, fakecloud.Hetzner)
}
