package clouds

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/utils/clock"
	"sigs.k8s.io/yaml"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/cloudvm"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/providertest"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/registry"
	"github.com/egress-proxies/egress-proxies-operator/internal/providers/gcp"
	"github.com/egress-proxies/egress-proxies-operator/test/fakecloud"
	"github.com/egress-proxies/egress-proxies-operator/test/gcpemulator"
)

// TestIntegration rents one machine from each cloud for which TYPE_TEST_CONFIG holds the provider's
// block and TYPE_TEST_PLACEMENT holds a placement, both as YAML. TYPE is AWS, HETZNER, DIGITALOCEAN
// or GCP, as in GCP_TEST_CONFIG.
func TestIntegration(t *testing.T) {
	for _, kind := range append(fakecloud.Kinds(), gcp.Type) {
		t.Run(string(kind), func(t *testing.T) {
			prefix := strings.ToUpper(string(kind)) + "_TEST_"
			config := os.Getenv(prefix + "CONFIG")
			if config == "" {
				t.Skipf("%sCONFIG is not set", prefix)
			}

			var at provider.Placement
			must(t, yaml.UnmarshalStrict([]byte(os.Getenv(prefix+"PLACEMENT")), &at))
			lifecycle(t, kind, config, at, cloudvm.Settings{})
		})
	}
}

// The same steps run against the fake cloud over a socket, so that the integration test works when
// someone has credentials.
func TestLifecycle_OverASocket(t *testing.T) {
	for _, kind := range fakecloud.Kinds() {
		t.Run(string(kind), func(t *testing.T) {
			w := newWorld(providertest.Go(t), kind, fakecloud.Options{})
			cloud := fakecloud.New(kind, fakecloud.Options{})
			server := httptest.NewServer(cloud)
			t.Cleanup(server.Close)
			lifecycle(t, kind, kind.Config(server.URL, w.file, managed), kind.Placement(0), cloudvm.Settings{Unthrottled: true})
		})
	}

	t.Run(gcp.Type, func(t *testing.T) {
		emulator, err := gcpemulator.New(gcpemulator.Options{}).Listen(t.Context(), "127.0.0.1:0")
		must(t, err)
		t.Cleanup(func() { emulator.Close() })

		at := provider.Placement{Zone: "us-central1-a", MachineType: "e2-micro", Image: "projects/debian-cloud/global/images/family/debian-12"}
		lifecycle(t, gcp.Type, fmt.Sprintf("{project: project-a, endpoint: %q, anonymous: true}", emulator.URL), at, cloudvm.Settings{})
	})
}

func connect(t *testing.T, kind fakecloud.Kind, config string, o provider.Owner, settings cloudvm.Settings) provider.Provider {
	block, err := registry.ParseBlock(string(kind), []byte(config))
	must(t, err)
	opts := provider.Options{Name: "test", Block: block, Owner: o, Window: provider.Window{Clock: clock.RealClock{}, CallTimeout: 30 * time.Second, Skew: 5 * time.Second}}

	var p provider.Provider
	if kind == gcp.Type {
		p, err = gcp.New(t.Context(), opts)
	} else {
		p, err = kind.Build(config, opts, settings)
	}
	must(t, err)

	t.Cleanup(func() { p.(io.Closer).Close() })
	return p
}

func lifecycle(t *testing.T, kind fakecloud.Kind, config string, at provider.Placement, settings cloudvm.Settings) {
	o := provider.Owner{Installation: "integration-test", Cluster: "integration-test"}
	p := connect(t, kind, config, o, settings)
	if s := p.(provider.Checker).Check(t.Context())[0]; !s.Ready {
		t.Fatalf("the health check says %s: %s", s.Reason, s.Message)
	}

	req := request(at)
	req.Credentials = &provider.Credentials{Username: "test", Password: req.UID}
	req.CloudInit = "#cloud-config\n# No proxy is installed. " + req.UID + "\n"
	id, err := p.Plan(t.Context(), req)
	must(t, err)
	ref := provider.Ref{ID: id, UID: req.UID, Attempt: 1, RequestedAt: time.Now()}

	// The context is not the test's, because the cleanup uses it too.
	await := func(what string, check func(context.Context) error) {
		var last error
		if wait.PollUntilContextTimeout(context.Background(), 5*time.Second, 10*time.Minute, true, func(ctx context.Context) (bool, error) {
			last = check(ctx)
			return last == nil, nil
		}) != nil {
			t.Fatalf("%s is not %s: %v", id, what, last)
		}
	}

	t.Cleanup(func() {
		await("deleted, so delete it yourself", func(ctx context.Context) error {
			if err := p.Delete(ctx, ref); err != nil {
				return err
			}
			if _, err := p.Get(ctx, ref); !errors.Is(err, provider.ErrNotFound) {
				return fmt.Errorf("Get = %w", err)
			}
			return nil
		})
	})

	must(t, p.Create(t.Context(), req, ref))
	await("running", func(ctx context.Context) error {
		inst, err := p.Get(ctx, ref)
		if err == nil && (inst.State != provider.StateRunning || inst.Marks != o.MarksFor(req, ref)) {
			err = fmt.Errorf("Get shows %+v", inst)
		}
		return err
	})

	// A repeated Create changes nothing.
	must(t, p.Create(t.Context(), req, provider.Ref{ID: id, UID: req.UID, Attempt: 1, RequestedAt: time.Now()}))
	// The only creation has been observed, so the cleanup need not wait for the send window to close.
	ref.RequestedAt = time.Time{}

	otherInstallation := connect(t, kind, config, provider.Owner{Installation: "another", Cluster: o.Cluster}, settings)
	if err := otherInstallation.Delete(t.Context(), ref); err != nil {
		wantClass(t, "Delete by another installation", err, provider.ErrConflict, "")
	}
	must(t, p.Delete(t.Context(), provider.Ref{ID: id, UID: req.UID, Attempt: 2}))
	await("listed as running after two deletions that were not for it", func(ctx context.Context) error {
		listing, err := p.ListByTag(ctx)
		for _, inst := range listing.Instances {
			if inst.ID == id && inst.State == provider.StateRunning {
				return nil
			}
		}
		return errors.Join(err, errors.New("it is missing"))
	})
}
