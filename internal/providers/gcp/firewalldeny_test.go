package gcp_test

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	compute "google.golang.org/api/compute/v1"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/test/gcpemulator"
)

var (
	crawler  = netip.MustParseAddr("192.0.2.7")
	stranger = netip.MustParseAddr("203.0.113.7")
)

// onDefaultNetwork adds the rules for SSH and RDP that Google gives the network default.
func onDefaultNetwork(t *testing.T) (*world, provider.Provider) {
	w, p := newManaged(t, gcpemulator.Options{})
	for name, port := range map[string]string{"default-allow-ssh": "22", "default-allow-rdp": "3389"} {
		_, err := w.sdk().Firewalls.Insert("project-a", &compute.Firewall{
			Name: name, Priority: 65534, Allowed: []*compute.FirewallAllowed{{IPProtocol: "tcp", Ports: []string{port}}},
		}).Context(t.Context()).Do()
		must(w.t, err)
	}
	return w, p
}

func (w *world) expectReachable(when string, ref provider.Ref, client netip.Addr, want ...int) {
	w.t.Helper()
	got := slices.DeleteFunc([]int{22, 3128, 3389}, func(port int) bool { return !w.emulator.Admits(ref.ID, client, port) })
	if !slices.Equal(got, want) {
		w.t.Errorf("%s: %s reaches the ports %v, want %v", when, client, got, want)
	}
}

func (w *world) denyRule() *compute.Firewall {
	w.t.Helper()
	all := w.allRules()
	i := slices.IndexFunc(all, isDenyRule)
	if i < 0 {
		w.t.Fatalf("there is no rule that denies SSH")
	}
	return all[i]
}

func TestFirewall_DeniesSSHAndRDPUntilTheLastVMIsGone(t *testing.T) {
	w, p := onDefaultNetwork(t)
	ref, _ := w.create(p)
	w.expectReachable("a new VM", ref, stranger)
	w.expectReachable("a new VM", ref, crawler, 3128)

	must(w.t, p.Delete(t.Context(), ref))
	w.minutes(p, 4)
	if left := w.allRules(); len(left) != 2 {
		t.Errorf("%d rules are left, want only the network's two", len(left))
	}
}

func TestFirewall_PortsOpenSSHOnlyToTheSourceRanges(t *testing.T) {
	w, p := onDefaultNetwork(t)
	ref, _ := w.create(p)
	w.firewall = "firewall: {manage: true, sourceRanges: [192.0.2.0/24], ports: [22]}\n"
	p = w.provider()
	w.minutes(p, 4)
	w.expectReachable("with the port", ref, crawler, 22, 3128)
	w.expectReachable("with the port", ref, stranger)

	must(w.t, p.Delete(t.Context(), ref))
	w.minutes(p, 4)
	if left := w.allRules(); len(left) != 2 {
		t.Errorf("%d rules are left, want only the network's two", len(left))
	}
}

func TestFirewall_DenyRuleIsCorrected(t *testing.T) {
	for name, change := range map[string]func(*compute.Firewall){
		"disabled":    func(f *compute.Firewall) { f.Disabled = true },
		"a port less": func(f *compute.Firewall) { f.Denied[0].Ports = []string{"3389"} },
		"all ports":   func(f *compute.Firewall) { f.Priority, f.Denied[0].Ports = 1, []string{"22", "3128", "3389"} },
		"another tag": func(f *compute.Firewall) { f.TargetTags = []string{"another"} },
		"allowed": func(f *compute.Firewall) {
			f.Denied, f.Allowed = nil, []*compute.FirewallAllowed{{IPProtocol: "tcp", Ports: []string{"22"}}}
		},
	} {
		w, p := onDefaultNetwork(t)
		ref, _ := w.create(p)
		w.minutes(p, 3)
		rule := w.denyRule()
		change(rule)
		_, err := w.sdk().Firewalls.Update("project-a", rule.Name, rule).Context(t.Context()).Do()
		must(w.t, err)

		w.minutes(p, 10)
		w.expectReachable(name, ref, stranger)
		w.expectReachable(name, ref, crawler, 3128)
	}
}

// An installation of an earlier release has VMs and the rule that admits clients.
func TestFirewall_ARefusedDenyRuleStopsNothing(t *testing.T) {
	for name, fault := range map[string]gcpemulator.Fault{
		"no permission": {Status: 403, Reason: "forbidden", Message: "Required 'compute.firewalls.create' permission"},
		"no quota":      failsLate,
	} {
		w, p := onDefaultNetwork(t)
		old, _ := w.create(p)
		_, err := w.sdk().Firewalls.Delete("project-a", w.denyRule().Name).Context(t.Context()).Do()
		must(w.t, err)

		remove := w.emulator.Inject(gcpemulator.On("firewalls.insert"), fault)
		upgraded := w.provider()
		w.minutes(upgraded, 3)
		w.create(upgraded)
		if s := upgraded.Check(t.Context())[0]; !s.Ready || !strings.Contains(s.Message, "SSH") {
			t.Errorf("%s: the check reports %+v, want a ready project with a warning", name, s)
		}

		remove()
		w.minutes(upgraded, 3)
		w.expectReachable(name, old, stranger)
		w.expect(t, name, upgraded, old, "Running")
		if s := upgraded.Check(t.Context())[0]; strings.Contains(s.Message, "SSH") {
			t.Errorf("%s: the check still reports %q", name, s.Message)
		}
	}
}

func TestFirewall_AForeignDenyRuleIsLeftAlone(t *testing.T) {
	w, p := onDefaultNetwork(t)
	ref, _ := w.create(p)
	rule := w.denyRule()
	rule.Description, rule.Disabled = "ours", true
	_, err := w.sdk().Firewalls.Update("project-a", rule.Name, rule).Context(t.Context()).Do()
	must(w.t, err)

	w.minutes(p, 10)
	must(w.t, p.Delete(t.Context(), ref))
	w.minutes(p, 4)
	if rule := w.denyRule(); rule.Description != "ours" || !rule.Disabled {
		t.Errorf("the rule is %+v", rule)
	}
}
