package operator

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/installations"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/providertest"
	"github.com/egress-proxies/egress-proxies-operator/test/gcpemulator"
)

func TestDestroyer_SucceedsOnlyIfACompleteListIsEmpty(t *testing.T) {
	failing := func(op string) func(*providertest.Backend) {
		return func(b *providertest.Backend) {
			b.OnCall(func(called string, ref provider.Ref) (f providertest.Fault) {
				if called == op {
					f.Err = provider.Wrap(provider.ErrDenied, op, "cloud", ref.ID, errors.New("no permission"))
				}
				return f
			})
		}
	}

	name := provider.NameFromUID("mine")
	for _, tc := range []struct {
		name     string
		deleting time.Duration
		fault    func(*providertest.Backend)
		want     string
	}{
		{"the deletion takes a while", 30 * time.Second, func(*providertest.Backend) {}, ""},
		{"the deletion takes too long", time.Hour, func(*providertest.Backend) {}, name},
		{"the deletion is rejected", 0, failing(providertest.OpDelete), name},
		{"the list fails", 0, failing(providertest.OpList), "could not be listed"},
		{
			"a zone cannot be read", 0, func(b *providertest.Backend) { b.SetUnread("zone-a", true) },
			"zone-a could not be listed",
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				backend := providertest.NewBackend(providertest.KindGCP, clock.RealClock{},
					providertest.BackendOptions{DeleteDelay: tc.deleting})
				create := func(cluster string) provider.Provider {
					p := backend.Provider("cloud", provider.Owner{Installation: "same", Cluster: cluster},
						provider.Window{Clock: clock.RealClock{}, CallTimeout: time.Minute})
					req := provider.CreateRequest{
						Name: provider.NameFromUID(cluster), UID: cluster,
						Namespace: "ns", ProxyName: "p", Port: 3128, Spec: "v2-0",
					}
					id, err := p.Plan(t.Context(), req)
					if err := errors.Join(err, p.Create(t.Context(), req, provider.Ref{
						ID: id, UID: cluster, Attempt: 1, RequestedAt: time.Now(),
					})); err != nil {
						t.Fatal(err)
					}
					return p
				}

				create("other")
				mine := create("mine")
				tc.fault(backend)
				d := destroyer{
					clock: clock.RealClock{}, callTimeout: time.Minute,
					poll: time.Second, deadline: time.Now().Add(time.Minute),
				}
				err := d.empty(t.Context(), mine)
				if tc.want != "" {
					if err == nil || !strings.Contains(err.Error(), tc.want) {
						t.Errorf("the error is %v, want one with %q", err, tc.want)
					}
				} else if left := backend.Instances(); err != nil || len(left) != 1 ||
					strings.HasSuffix(left[0].ID, name) {
					t.Errorf("the error is %v and %v are left, want only the other cluster's instance", err, left)
				}
			})
		})
	}
}

func TestDestroyer_NeedsOnlyTheGoogleZonesOfTheProvidersRegions(t *testing.T) {
	const providersFile = `providers:
- name: cloud
  type: gcp
  gcp:
    project: project-a
    regions: [us-central1]
    endpoint: %s
    anonymous: true
    firewall: {existingSourceRanges: [10.0.0.0/8]}
`
	cloud, err := gcpemulator.New(gcpemulator.Options{}).Listen(t.Context(), "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer cloud.Close()

	i := installations.Installation{ID: "mine", Cluster: "here", Providers: filepath.Join(t.TempDir(), "providers.yaml")}
	o, err := ParseFlags()
	if err := errors.Join(err, os.WriteFile(i.Providers, fmt.Appendf(nil, providersFile, cloud.URL), 0o600)); err != nil {
		t.Fatal(err)
	}
	d := destroyer{clock: clock.RealClock{}, callTimeout: time.Minute, deadline: time.Now().Add(time.Minute)}

	cloud.SetUnreachable("project-a", "europe-west1-b", gcpemulator.ScopeWarns)
	if err := d.installation(t.Context(), i, o.factories()); err != nil {
		t.Errorf("with an unreachable zone in another region: %v", err)
	}

	cloud.SetUnreachable("project-a", "us-central1-b", gcpemulator.ScopeWarns)
	const want = "the instances in zones/us-central1-b could not be listed"
	if err := d.installation(t.Context(), i, o.factories()); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("the error is %v, want one with %q", err, want)
	}
}
