package compat

import (
	"crypto/sha256"
	"maps"
	"os"
	"path"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-logr/logr"
	"github.com/google/go-cmp/cmp"
	compute "google.golang.org/api/compute/v1"
	"google.golang.org/api/option"
	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/hostlist"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/server"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/server/tokenfile"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/registry"
	"github.com/egress-proxies/egress-proxies-operator/internal/providers/gcp"
	"github.com/egress-proxies/egress-proxies-operator/internal/providers/local"
	"github.com/egress-proxies/egress-proxies-operator/test/gcpemulator"
)

func TestProviders_RecognizeStoredInstances(t *testing.T) {
	eachRelease(t, "instances.yaml", func(t *testing.T, r release) {
		state := filepath.Join(t.TempDir(), "state")
		must(t, os.CopyFS(state, os.DirFS(r.file("local-state"))))
		must(t, os.Chmod(state, 0o700))

		self, err := os.Executable() // The provider needs the path of a program, but runs none here.
		must(t, err)
		config := strings.NewReplacer("/var/lib/egress-proxies", state, "/usr/local/bin/egress-proxy", self, "http://127.0.0.1:8080", cloudOf(t, r)).
			Replace(read(t, r.file("providers.yaml")))

		factories := map[string]registry.Factory{local.Type: local.New, gcp.Type: gcp.Settings{}.New}
		entries, err := registry.Parse([]byte(config), registry.Types(factories))
		must(t, err)

		providers, err := registry.Build(t.Context(), entries, factories, registry.BuildOptions{
			Owner: r.owner(t), Window: provider.Window{Clock: clock.RealClock{}, CallTimeout: time.Minute}, Timers: clock.RealClock{},
		})
		must(t, err)
		defer providers.Close()

		for name, stored := range r.instances(t) {
			h, _ := providers.Lookup(name)
			listing, err := h.Provider.ListByTag(t.Context())
			must(t, err)
			for _, want := range stored {
				same := func(got provider.Instance) bool { return got.ID == want.ID && got.Marks == want.Marks }
				ref := provider.Ref{ID: want.ID, UID: want.Marks.UID, Attempt: want.Marks.Attempt}
				got, err := h.Provider.Get(t.Context(), ref)
				if err != nil || !same(*got) || !slices.ContainsFunc(listing.Instances, same) {
					t.Fatalf("stored %+v\nGet returns %+v, %v\nthe list has %+v", want, got, err, listing.Instances)
				}
				// The emulator gives a VM a new number, and no process runs behind a state file.
				if h.Type == local.Type && (got.Identity != want.Identity || !got.CreatedAt.Equal(want.CreatedAt)) ||
					h.Type == gcp.Type && (got.State != want.State || got.Port != want.Port) {
					t.Errorf("stored %+v\nGet returns %+v", want, got)
				}

				if _, err := os.Stat(filepath.Join(state, path.Base(want.ID)+".auth")); err == nil {
					// This fails if the provider has forgotten that the instance was created with
					// credentials.
					must(t, h.Provider.(provider.CredentialUpdater).UpdateCredentials(t.Context(), ref, provider.Credentials{Username: "a", Password: "b", Revision: "2"}))
				}
				must(t, h.Provider.Delete(t.Context(), ref))
			}
		}

		if left, err := os.ReadDir(state); err != nil || len(left) > 0 {
			t.Errorf("deleting the stored instances left %v, %v", left, err)
		}
	})
}

// cloudOf returns the URL of an emulator that has the release's VMs.
func cloudOf(t *testing.T, r release) string {
	emulator, err := gcpemulator.New(gcpemulator.Options{}).Listen(t.Context(), "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { must(t, emulator.Close()) })

	sdk, err := compute.NewService(t.Context(), option.WithEndpoint(emulator.URL+"/compute/v1/"), option.WithoutAuthentication())
	must(t, err)
	for _, vm := range decode[[]compute.Instance](t, r.file("gcp-vms.yaml")) {
		_, err := sdk.Instances.Insert("project-a", path.Base(vm.Zone), &compute.Instance{
			Name: vm.Name, Description: vm.Description, Labels: vm.Labels, MachineType: vm.MachineType,
			Disks: []*compute.AttachedDisk{{Boot: true, AutoDelete: true, InitializeParams: &compute.AttachedDiskInitializeParams{
				SourceImage: "projects/debian-cloud/global/images/family/debian-12",
			}}},
			NetworkInterfaces: []*compute.NetworkInterface{{AccessConfigs: []*compute.AccessConfig{{Type: "ONE_TO_ONE_NAT"}}}},
		}).Context(t.Context()).Do()
		must(t, err)
	}
	return emulator.URL
}

func TestTokenFile_GrantsWhatItGranted(t *testing.T) {
	eachRelease(t, "tokens.yaml", func(t *testing.T, r release) {
		tokens, err := tokenfile.Load(r.file("tokens.yaml"), "", clock.RealClock{}, logr.Discard())
		must(t, err)
		for token, want := range map[string]server.Principal{
			"sample-token-of-the-shop":    {Name: "shop-crawler", Namespaces: []string{"crawl"}, Selector: map[string]string{"team": "shop"}},
			"sample-token-without-limits": {Name: "everything"},
		} {
			if got, ok := tokens.Principal(sha256.Sum256([]byte(token))); !ok || !reflect.DeepEqual(got, want) {
				t.Errorf("got %+v, want %+v", got, want)
			}
		}
	})
}

func TestTokenFileOfEpx_GrantsWhatItGranted(t *testing.T) {
	want := map[string]server.Principal{
		"agent": {
			Name: "agent", Selector: map[string]string{"name": "pooled"}, Observer: true,
			Hosts: &hostlist.List{Allow: []string{"shop.example"}, Deny: []string{"ads.shop.example"}},
		},
		"team":  {Name: "team", Namespaces: []string{"default"}},
		"alice": {Name: "alice", GatewayOnly: true},
	}
	eachRelease(t, "epx-tokens.yaml", func(t *testing.T, r release) {
		tokens, err := tokenfile.Load(r.file("epx-tokens.yaml"), "", clock.RealClock{}, logr.Discard())
		must(t, err)

		got := map[string]server.Principal{}
		for _, entry := range decode[struct{ Tokens []object }](t, r.file("epx-tokens.yaml")).Tokens {
			got[at[string](entry, "name")], _ = tokens.Principal(sha256.Sum256([]byte(at[string](entry, "token"))))
		}

		want := maps.Clone(want)
		if _, has := got["alice"]; !has { // Older releases have no gatewayOnly.
			delete(want, "alice")
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("the principals of the tokens (-want +got):\n%s", diff)
		}
	})
}
