package gcp_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/test/gcpemulator"
)

// Two providers may share a project. Each lists only the instances in its own regions, and each has
// its own firewall rule.
func TestTwoEntriesOnOneProject(t *testing.T) {
	w := newT(t, gcpemulator.Options{})
	european := func(r *provider.CreateRequest) { r.Placement.Zone = "europe-west1-b" }
	w.firewall = managed
	w.extra = "regions: [us-central1]\nnetworkTag: us\n"
	us := w.providerOf("cloud-us", owner)
	w.extra = "regions: [europe-west1]\nnetworkTag: eu\n"

	eu := w.providerOf("cloud-eu", owner)
	a, _ := w.create(us)
	b, _ := w.create(eu, european, port(8080))
	for p, id := range map[provider.Provider]string{us: a.ID, eu: b.ID} {
		if shown, unread := w.list(p); !slices.Equal(shown, []string{"Running " + id}) || len(unread) > 0 {
			t.Errorf("listed is %q, unread %q, want %s", shown, unread, id)
		}
	}

	_, err := eu.Get(t.Context(), a)
	expect(t, "Get of the other's", err, provider.ErrPermanent,
		provider.ReasonScopeMismatch, "us-central1-a", "europe-west1")
	expect(t, "Delete of the other's", eu.Delete(t.Context(), a), provider.ErrPermanent, provider.ReasonScopeMismatch)
	w.minutes(us, 12)
	w.minutes(eu, 12)

	rules := map[string]string{}
	for _, r := range w.rules() {
		rules[r.TargetTags[0]] = r.Allowed[0].Ports[0]
	}

	if len(rules) != 2 || rules["us"] != "3128" || rules["eu"] != "8080" {
		t.Errorf("the rules are %v", rules)
	}

	must(w.t, us.Delete(t.Context(), a))
	w.minutes(us, 2)
	w.minutes(eu, 2)
	if rules := w.rules(); len(rules) != 1 || rules[0].TargetTags[0] != "eu" {
		t.Errorf("the rules are %+v", rules)
	}
}

// Providers with the same network tag also have separate firewall rules, because their source
// ranges may differ.
func TestTwoEntriesOfOneTag(t *testing.T) {
	w := newT(t, gcpemulator.Options{})
	w.firewall = managed
	one := w.providerOf("one", owner)
	w.firewall = "firewall: {manage: true, sourceRanges: [203.0.113.0/24]}\n"
	two := w.providerOf("two", owner)
	w.create(one)
	w.create(two)

	sources := map[string]bool{}
	for _, r := range w.rules() {
		sources[strings.Join(r.SourceRanges, ",")] = true
	}

	if len(sources) != 2 || !sources["192.0.2.0/24,198.51.100.0/24"] || !sources["203.0.113.0/24"] {
		t.Errorf("the rules are of %v", sources)
	}
}

// Providers that also share regions list each other's instances, which belong to the same
// installation, but do not change them.
func TestTwoEntriesOfTheSameScope(t *testing.T) {
	w := newT(t, gcpemulator.Options{})
	one, two := w.providerOf("one", owner), w.providerOf("two", owner)
	a, _ := w.create(one)
	b, _ := w.create(two)
	for _, p := range []provider.Provider{one, two} {
		if shown, _ := w.list(p); len(shown) != 2 {
			t.Errorf("listed is %q", shown)
		}
		w.expect(t, "a", p, a, "Running")
		w.expect(t, "b", p, b, "Running")
	}
}

// After a Proxy's status is restored from a backup, the next attempt can reuse the request ID of a
// deleted VM. The API then creates nothing, so that attempt must be reported as absent.
func TestATokenThatWasUsedByALostRecord(t *testing.T) {
	w := newT(t, gcpemulator.Options{})
	p := w.provider()
	first, req := w.create(p)
	must(w.t, p.Delete(t.Context(), first))
	lost := w.ref(req, 2)
	must(w.t, p.Create(t.Context(), req, lost))
	must(w.t, p.Delete(t.Context(), lost))

	// The restored status names attempt 1, which is absent, so the next attempt is 2 again.
	w.expect(t, "attempt 1", p, first, "not_found")
	again := w.ref(req, 2)
	must(w.t, p.Create(t.Context(), req, again)) // The API returns the old operation and creates no VM.
	w.expect(t, "attempt 2", p, again, "not_found")
	next := w.ref(req, 3)
	must(w.t, p.Create(t.Context(), req, next))
	w.expect(t, "attempt 3", p, next, "Running")
}
