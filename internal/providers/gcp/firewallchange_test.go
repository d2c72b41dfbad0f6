package gcp_test

import (
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/test/gcpemulator"
)

const lateCause = "Quota 'FIREWALLS' exceeded"

var failsLate = gcpemulator.Fault{Late: &gcpemulator.Late{
	After: 10 * time.Second, Errors: []gcpemulator.OperationError{{Code: "QUOTA_EXCEEDED", Message: lateCause}},
}}

// expectHealth expects a ready project if cause is empty, and otherwise a firewall failure that
// mentions cause.
func expectHealth(t *testing.T, when string, p provider.Checker, cause string) {
	t.Helper()
	s, reason := p.Check(t.Context())[0], "FirewallRuleFailed"
	if cause == "" {
		reason = provider.CheckReachable
	}
	if s.Ready != (cause == "") || s.Reason != reason || !strings.Contains(s.Message, cause) {
		t.Errorf("%s: the check reports %+v, want %s with %q", when, s, reason, cause)
	}
}

func TestFirewall_FailedChangeIsReportedUntilARetrySucceeds(t *testing.T) {
	for _, call := range []string{"insert", "update", "delete"} {
		for name, fault := range map[string]gcpemulator.Fault{
			"late": failsLate, "immediate": {Status: 403, Reason: "quotaExceeded", Message: lateCause},
		} {
			t.Run(call+" "+name, func(t *testing.T) {
				w, p := newManaged(t, gcpemulator.Options{})
				ref, _ := w.create(p)
				w.minutes(p, 3)
				want := "3128"
				switch call {
				case "insert":
					_, err := w.sdk().Firewalls.Delete("project-a", w.rules()[0].Name).Context(t.Context()).Do()
					must(w.t, err)
				case "update":
					w.firewall = "firewall: {manage: true, sourceRanges: [203.0.113.0/24]}\n"
				case "delete":
					w.emulator.Vanish(ref.ID)
					want = "none"
				}

				remove := w.emulator.Inject(gcpemulator.On("firewalls."+call), fault)
				p = w.provider()
				w.minutes(p, 4)
				for range 3 {
					w.minutes(p, 1)
					expectHealth(t, "while retries fail", p, call+" firewalls egress-proxies-")
					expectHealth(t, "while retries fail", p, lateCause)
				}

				remove()
				w.minutes(p, 2)
				expectHealth(t, "after a retry succeeded", p, "")
				w.expectOpen(t, "after a retry succeeded", want)
			})
		}
	}
}

func TestFirewall_LateFailureHoldsBackOnlyUnreachableVMs(t *testing.T) {
	w, p := newManaged(t, gcpemulator.Options{})
	w.create(p)
	w.minutes(p, 3)
	remove := w.emulator.Inject(gcpemulator.On("firewalls.update"), failsLate)
	w.create(p, port(8080)) // The provider does not know yet that the rule's update has failed.
	req := w.request()
	req.Port = 8080

	for range 4 {
		w.advance(10 * time.Second)
		expect(t, "Create on the closed port", p.Create(t.Context(), req, w.ref(req, 1)),
			provider.ErrTransient, "", lateCause)
	}

	if n := w.emulator.Calls("instances.insert"); n != 2 {
		t.Errorf("%d VMs were created, want 2", n)
	}

	w.create(p) // This creation succeeds, because the default port is already open.
	remove()
	w.minutes(p, 1)
	must(w.t, p.Create(t.Context(), req, w.ref(req, 1)))
	w.expectOpen(t, "after a retry succeeded", "3128,8080")
}

func TestFirewall_FailureEndsWhenTheChangeIsNoLongerNeeded(t *testing.T) {
	w, p := newManaged(t, gcpemulator.Options{})
	w.emulator.Inject(gcpemulator.On("firewalls.insert"), failsLate)
	ref, _ := w.create(p)
	w.minutes(p, 1)
	expectHealth(t, "with a VM", p, lateCause)
	must(w.t, p.Delete(t.Context(), ref))
	w.minutes(p, 3)
	expectHealth(t, "without a VM", p, "")
}

func TestFirewall_OperationIsReadAgainAfterAnOutage(t *testing.T) {
	w, p := newManaged(t, gcpemulator.Options{})
	w.emulator.InjectOnce(gcpemulator.On("firewalls.insert"), failsLate)
	w.emulator.InjectOnce(gcpemulator.On("globalOperations.get"), gcpemulator.Fault{Status: 503})
	w.create(p)

	for range 2 {
		w.advance(15 * time.Second)
		w.list(p)
	}
	expectHealth(t, "after the second read", p, lateCause)
}

// Roles that were created for earlier releases lack compute.globalOperations.get.
func TestFirewall_WorksWithoutPermissionToReadOperations(t *testing.T) {
	w, p := newManaged(t, gcpemulator.Options{})
	w.emulator.Inject(gcpemulator.On("globalOperations.get"), gcpemulator.Fault{Status: 403})
	w.emulator.InjectOnce(gcpemulator.On("firewalls.insert"), failsLate)
	w.create(p)
	w.create(p)
	w.minutes(p, 10)
	w.expectOpen(t, "after the retry", "3128")
	expectHealth(t, "after the retry", p, "")
	if n := w.emulator.Calls("globalOperations.get"); n != 2 {
		t.Errorf("%d reads of operations, want one for each of the two changes", n)
	}
}
