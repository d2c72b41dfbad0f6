package boxes

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/google/uuid"
	clocktesting "k8s.io/utils/clock/testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/providersetup"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/cloudvm"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/providertest"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/registry"
)

func TestProvider_Conforms(t *testing.T) {
	tokenFile := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(tokenFile, []byte("token-of-the-test"), 0o600); err != nil {
		t.Fatal(err)
	}
	block, err := registry.ParseBlock(Type, []byte("account: crawlers\ntokenFile: "+tokenFile+"\nfirewall: {manage: true, sourceRanges: [192.0.2.0/24]}"))
	if err != nil {
		t.Fatal(err)
	}
	skipped := []string{
		// These pause a request or a boot. They test cloudvm's timing, which test/clouds covers.
		"cancel-interrupts-a-call", "create-checks-its-window-before-sending", "create-judges-who-was-faster", "create-returns-once-accepted",
		"delete-is-bound-to-what-it-saw", "delete-works-before-running", "get-reads-the-instance-last", "get-takes-the-clock-first", "get-waits-for-a-late-call",
		// A box has no parts, and its creation cannot fail once it is accepted.
		"get-shows-what-parts-are-left", "late-failure-frees-the-next-attempt", "late-failure-is-classified", "late-failure-tells-what-is-left",
		// Credentials are in the cloud-init, and the cloud streams no changes.
		"update-credentials-changes-them", "update-credentials-spares-others",
		"watch-ends-with-its-context", "watch-tells-only-of-own", "watch-tells-what-comes", "watch-tells-what-ends", "watch-tells-what-is-gone", "watch-tells-what-is-there",
	}
	providertest.Run(providertest.Skipping(t, skipped...), func(t providertest.T) *providertest.Env { return newEnv(t, block) })
}

func TestDiscover_FindsTheAccountOfTheToken(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		status, body := new(cloud).handle(r)
		w.WriteHeader(status)
		json.NewEncoder(w).Encode(body)
	}))
	defer server.Close()
	block, err := registry.ParseBlock(Type, []byte("endpoint: "+server.URL))
	if err != nil {
		t.Fatal(err)
	}
	found, err := Discover(t.Context(), block, providersetup.Request{Credentials: providersetup.Credentials{Token: "token-of-the-test"}})
	if err != nil || found.Keys["account"] != "crawlers" {
		t.Errorf("got %v and %v, want the account crawlers", found.Keys, err)
	}
}

func newEnv(t providertest.T, block provider.Block) *providertest.Env {
	clock := clocktesting.NewFakeClock(time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC))
	c := &cloud{clock: clock}
	window := provider.Window{Clock: clock, CallTimeout: 30 * time.Second, Visibility: Visibility, Skew: 5 * time.Second}
	request := func() provider.CreateRequest {
		uid := uuid.NewString()
		return provider.CreateRequest{
			UID: uid, Name: provider.NameFromUID(uid), Namespace: "crawling", ProxyName: "exit", Port: 3128, Placement: provider.Placement{Region: "north"},
		}
	}
	invalid := request()
	invalid.Placement.Region = "North Pole"
	refuse := func(status int, wait time.Duration) (restore func()) {
		c.change(func() { c.refuse, c.retryAfter = status, int(wait.Seconds()) })
		return func() { c.change(func() { c.refuse, c.retryAfter = 0, 0 }) }
	}
	setStatus := func(status string) func(string) {
		return func(id string) { c.change(func() { c.boxes[c.named(path.Base(id))].Status = status }) }
	}
	return &providertest.Env{
		Provider: func(name string, o provider.Owner) provider.Provider {
			p, err := New(provider.Options{Name: name, Block: block, Owner: o, Window: window}, cloudvm.Settings{Transport: c, Unthrottled: true})
			if err != nil {
				t.Fatalf("%v", err)
			}
			return p
		},
		Owner: provider.Owner{Installation: "mine", Cluster: "here"}, Request: request, Window: window, Many: 5,
		Invalid:    []providertest.Invalid{{Request: invalid, Field: "placement.region", Value: "North Pole"}},
		ForeignIDs: []string{"accounts/other/boxes/" + invalid.Name},
		Wait:       func(ctx context.Context) error { clock.Step(time.Second); return ctx.Err() },
		Leftovers: func(context.Context) (left []string, _ error) {
			c.change(func() {
				for _, b := range c.boxes {
					left = append(left, "accounts/crawlers/boxes/"+b.Name)
				}
			})
			return left, nil
		},
		LoseAnswer: func() { c.change(func() { c.loseResponse = true }) },
		ShowLate:   func(d time.Duration) { c.change(func() { c.showAfter = d }) },
		Place: func(id string) func() bool {
			c.change(func() { c.add(box{Name: path.Base(id)}) })
			return func() (exists bool) { c.change(func() { exists = c.named(path.Base(id)) >= 0 }); return exists }
		},
		Stop: setStatus("off"), Confuse: setStatus("migrating"),
		Vanish: func(id string) {
			c.change(func() { c.boxes = slices.DeleteFunc(c.boxes, func(b *box) bool { return b.Name == path.Base(id) }) })
		},
		ExhaustQuota: func() func() {
			c.change(func() { c.full = true })
			return func() { c.change(func() { c.full = false }) }
		},
		BreakScope: func(string) func() { return refuse(http.StatusBadGateway, 0) },
		Throttle:   func(d time.Duration) func() { return refuse(http.StatusTooManyRequests, d) },
		Deny:       func() func() { return refuse(http.StatusUnauthorized, 0) },
	}
}
