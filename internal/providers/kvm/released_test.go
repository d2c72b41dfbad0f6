package kvm_test

import (
	"os"
	"testing"

	"github.com/digitalocean/go-libvirt"
	"sigs.k8s.io/yaml"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// The sample is a domain and its volumes as a release created them. See test/compat.
func TestUpgrade_RecognizesAndDeletesAReleasedDomain(t *testing.T) {
	var stored struct {
		Instance provider.Instance
		Domain   string
		Volumes  []string
	}
	data, err := os.ReadFile("testdata/released-c9625f6.yaml")
	w := newT(t)
	must(w.t, err)
	must(w.t, yaml.UnmarshalStrict(data, &stored))
	host := w.daemons[hostA]
	for _, name := range stored.Volumes {
		host.AddVolume(name, 1<<20)
	}
	api, err := host.Speak(nil)
	must(w.t, err)
	domain, err := api.DomainDefineXMLFlags(stored.Domain, 0)
	must(w.t, err)
	host.Set(domain.Name, libvirt.DomainRunning, int32(libvirt.DomainRunningBooted))
	host.Boot()

	p, want := w.provider(), stored.Instance
	ref := provider.Ref{ID: want.ID, UID: want.Marks.UID, Attempt: want.Marks.Attempt, Identity: want.Identity}
	got, err := p.Get(t.Context(), ref)
	must(w.t, err)
	listing, err := p.ListByTag(t.Context())
	must(w.t, err)
	if len(listing.Instances) != 1 {
		t.Fatalf("the list has %+v", listing.Instances)
	}
	for _, got := range []provider.Instance{*got, listing.Instances[0]} {
		if got.ID != want.ID || got.Marks != want.Marks || got.Identity != want.Identity ||
			got.State != want.State || got.Port != want.Port {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
	must(w.t, p.Delete(t.Context(), ref))
	if left := w.instances(); len(left) > 0 || len(host.Domains()) > 0 {
		t.Errorf("Delete left %v and %v", left, host.Domains())
	}
}
