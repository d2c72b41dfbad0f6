package clouds

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/go-logr/logr"
	"github.com/go-logr/logr/funcr"
	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/cloudvm"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/registry"
	"github.com/egress-proxies/egress-proxies-operator/internal/providers/gcp"
	"github.com/egress-proxies/egress-proxies-operator/internal/providers/hetzner"
	"github.com/egress-proxies/egress-proxies-operator/test/fakecloud"
)

// tryCreate returns the error of a new creation.
func (w *world) tryCreate(p provider.Provider) error {
	req := w.request()
	return p.Create(w.t.Context(), req, w.ref(req))
}

func (w *world) check(p provider.Provider) provider.TargetStatus {
	return p.(provider.Checker).Check(w.t.Context())[0]
}

func wantStockOut(t *testing.T, err error, ending string) {
	t.Helper()
	if provider.Class(err) != provider.ErrQuotaExceeded || !strings.HasSuffix(provider.Cause(err), ending) {
		t.Errorf("got %s: %v\nwant a stock-out that ends in %q", provider.ClassName(err), err, ending)
	}
}

func TestStockOut_NamesWhatIsAvailable(t *testing.T) {
	eachCloud(t, fakecloud.Options{}, func(t *testing.T, w *world) {
		here := []string{w.Kind.Placement(0).MachineType + " " + w.Kind.Places()[0]}
		for _, account := range []fakecloud.Account{{SoldOut: here}, {Withdrawn: here}} {
			w.SetAccount(account)
			wantStockOut(t, w.tryCreate(w.provider()), map[fakecloud.Kind]string{
				fakecloud.Hetzner:      "; listed as available: cx23 in hel1, nbg1; cpx12, cax11 in fsn1",
				fakecloud.DigitalOcean: "; listed as available: s-1vcpu-512mb-10gb in ams3, lon1; s-1vcpu-1gb, s-2vcpu-2gb in fra1",
				fakecloud.AWS:          map[bool]string{true: "1c. (InsufficientInstanceCapacity)", false: "1c. (Unsupported)"}[account.SoldOut != nil],
			}[w.Kind])
		}
	})
}

func TestStockOut_AdviceFollowsTheStock(t *testing.T) {
	eachCloud(t, fakecloud.Options{}, func(t *testing.T, w *world) {
		p := w.provider()

		for _, step := range []struct {
			account fakecloud.Account
			ending  string
		}{
			{fakecloud.Account{Withdrawn: []string{"cx23", "cax11"}}, "; listed as available: cpx12 in fsn1"},
			{fakecloud.Account{Withdrawn: []string{"cx23"}, StaleStock: true}, "; listed as available: cx23 in hel1, nbg1; cpx12, cax11 in fsn1"},
			{fakecloud.Account{Withdrawn: []string{"cx23", "cax11", "cpx12"}}, "unsupported location for server type (invalid_input)"},
		} {
			w.SetAccount(step.account)
			wantStockOut(t, w.tryCreate(p), step.ending)
			w.clock.Step(time.Minute)
		}
	}, fakecloud.Hetzner)
}

// afterCreate applies the fault create to creations, and the fault read to the reads that follow
// one, until the next creation looks for its machine. It counts those reads.
func (w *world) afterCreate(create, read fakecloud.Fault) (reads *int) {
	reads, created := new(0), false
	w.OnRequest(func(op fakecloud.Op) fakecloud.Fault {
		if op == fakecloud.OpOther && created {
			*reads++
			return read
		}
		if created = op == fakecloud.OpCreate; created {
			return create
		}
		return fakecloud.Fault{}
	})
	return reads
}

func TestStockOut_ReadsTheStockOnceAndDoesNotDependOnIt(t *testing.T) {
	for name, fault := range map[string]fakecloud.Fault{
		"readable": {}, "forbidden": {Refuse: fakecloud.Forbidden}, "reset": {Reset: true}, "not a list": {Body: "{}"},
	} {
		t.Run(name, func(t *testing.T) {
			eachCloud(t, fakecloud.Options{}, func(t *testing.T, w *world) {
				p, reads := w.provider(), w.afterCreate(fakecloud.Fault{Refuse: fakecloud.StockOut}, fault)

				for range 3 {
					wantStockOut(t, w.tryCreate(p), "")
				}
				if *reads != 1 {
					t.Errorf("the stock was read %d times", *reads)
				}
			}, fakecloud.Hetzner, fakecloud.DigitalOcean)
		})
	}
}

func TestStockOut_AdviceIsBoundedAndHasOnlyNames(t *testing.T) {
	eachCloud(t, fakecloud.Options{}, func(t *testing.T, w *world) {
		sizes := []map[string]any{
			{"slug": "\x1b[2J", "available": true, "regions": []string{"fra1"}},
			{"slug": "retired", "available": false, "regions": []string{"fra1"}},
			{"slug": w.Kind.Placement(0).MachineType, "available": true, "regions": []string{"g", "f", "e", "d", "c", "b", "a", "a", "\n"}},
		}

		for i := range 100 {
			sizes = append(sizes, map[string]any{"slug": fmt.Sprint("s", 99-i), "memory": 99 - i, "available": true, "regions": []string{"fra1"}})
		}
		body, err := json.Marshal(map[string]any{"sizes": sizes, "meta": map[string]int{"total": len(sizes)}})
		must(t, err)

		w.afterCreate(fakecloud.Fault{Refuse: fakecloud.StockOut}, fakecloud.Fault{Body: string(body)})
		wantStockOut(t, w.tryCreate(w.provider()), "10gb in a, b, c, d, e and 2 more; s0, s1, s2, s3, s4 and 95 more in fra1")
	}, fakecloud.DigitalOcean)
}

func TestHetzner_LateStockOutNamesWhatIsAvailable(t *testing.T) {
	eachCloud(t, fakecloud.Options{}, func(t *testing.T, w *world) {
		p := w.provider()
		w.once(fakecloud.OpCreate, fakecloud.Fault{FailLate: fakecloud.StockOut, Leave: true})
		wantStockOut(t, w.get(p, w.create(p, w.request())).Err, "; cpx12, cax11 in fsn1")
	}, fakecloud.Hetzner)
}

// Newer versions of the SDK give the constant for a read-only token the value "forbidden".
func TestHetzner_ForbiddenCreationDoesNotStopTheProvider(t *testing.T) {
	eachCloud(t, fakecloud.Options{}, func(t *testing.T, w *world) {
		w.always(fakecloud.OpCreate, fakecloud.Fault{Refuse: fakecloud.Forbidden})
		wantClass(t, "Create", w.tryCreate(w.provider()), provider.ErrPermanent, "forbidden")
	}, fakecloud.Hetzner)
}

func TestNewAccount_LimitIsAQuotaWithoutAdviceOnStock(t *testing.T) {
	eachCloud(t, fakecloud.Options{}, func(t *testing.T, w *world) {
		w.SetAccount(w.Kind.NewAccount())
		p := w.provider()

		for range map[fakecloud.Kind]int{fakecloud.AWS: 2, fakecloud.Hetzner: 5, fakecloud.DigitalOcean: 3}[w.Kind] {
			must(t, w.tryCreate(p))
		}

		if err := w.tryCreate(p); provider.Class(err) != provider.ErrQuotaExceeded || strings.Contains(err.Error(), "listed as") {
			t.Errorf("beyond the limit, Create = %v", err)
		}
	})
}

func TestAWS_NewAccount(t *testing.T) {
	eachCloud(t, fakecloud.Options{}, func(t *testing.T, w *world) {
		w.SetAccount(fakecloud.Account{PendingVerification: true})
		wantClass(t, "the first launch", w.tryCreate(w.provider()), provider.ErrQuotaExceeded, "PendingVerification")

		w.SetAccount(w.Kind.NewAccount())
		req := w.request()
		req.Placement.MachineType = "t4g.nano"
		wantClass(t, "a type outside the Free plan", w.provider().Create(t.Context(), req, w.ref(req)), provider.ErrPermanent, "not eligible for Free Tier")
	}, fakecloud.AWS)
}

func TestDigitalOcean_RestrictedSizeIsAQuota(t *testing.T) {
	eachCloud(t, fakecloud.Options{}, func(t *testing.T, w *world) {
		w.always(fakecloud.OpCreate, fakecloud.Fault{
			Refuse: fakecloud.Invalid, Message: "This size is currently restricted, please open a ticket to increase your account tier",
		})
		wantStockOut(t, w.tryCreate(w.provider()), "s-1vcpu-1gb, s-2vcpu-2gb in fra1")
	}, fakecloud.DigitalOcean)
}

func TestFirewall_ThatAdmitsNobodyLoadsWithAWarning(t *testing.T) {
	client := netip.MustParseAddr("198.19.0.7")

	for ranges, want := range map[string]string{
		"198.19.0.7/32, 10.0.0.0/8":       "",
		"198.51.100.0/24, 203.0.113.7/32": "warning: firewall.sourceRanges: 198.51.100.0/24 is reserved for documentation",
		"192.168.1.0/24":                  "warning: firewall.sourceRanges: all networks are private",
	} {
		eachCloud(t, fakecloud.Options{}, func(t *testing.T, w *world) {
			w.extra = "firewall: {manage: true, sourceRanges: [" + ranges + "]}"
			p := w.provider()

			if s := w.check(p); !s.Ready || !strings.HasPrefix(s.Message, want) || (s.Message == "") != (want == "") {
				t.Errorf("with %s, the status is %+v", ranges, s)
			}

			if admitted := w.Admits(w.get(p, w.create(p, w.request())).IP, client, 3128); admitted != (want == "") {
				t.Errorf("with %s, the client is admitted: %t", ranges, admitted)
			}
		})
	}
}

func TestIPv6_MachinesGetNoAddress(t *testing.T) {
	eachCloud(t, fakecloud.Options{}, func(t *testing.T, w *world) {
		w.SetAccount(fakecloud.Account{IPv6Subnets: true})
		if w.create(w.provider(), w.request()); w.Machines()[0].IPv6 {
			t.Error("the machine has an IPv6 address, so sites would not see the reported exit")
		}
	})
}

func TestAWS_InstanceWithAnIPv6AddressCausesAWarning(t *testing.T) {
	eachCloud(t, fakecloud.Options{}, func(t *testing.T, w *world) {
		p := w.provider()
		ref := w.create(p, w.request())

		m := w.Machines()[0]
		m.IPv6 = true
		w.Vanish(ref.ID)
		w.Place(m)

		if w.list(p); !strings.HasPrefix(w.check(p).Message, "warning: the instance of Proxy crawling/exit.de-1 has an IPv6 address") {
			t.Errorf("the status is %+v", w.check(p))
		}

		must(t, p.Delete(t.Context(), ref))
		if w.list(p); w.check(p).Message != "" {
			t.Errorf("after the deletion, the status is %+v", w.check(p))
		}
	}, fakecloud.AWS)
}

func TestFirewall_WarningIsLoggedAtLoad(t *testing.T) {
	const firewall = "firewall: {existingSourceRanges: [203.0.113.7/32]}"
	eachCloud(t, fakecloud.Options{}, func(t *testing.T, w *world) {
		w.extra = firewall
		wantWarningAtLoad(t, cloudvm.Factory(hetzner.New), w.config())
	}, fakecloud.Hetzner)

	wantWarningAtLoad(t, gcp.New, `{project: project-a, endpoint: "http://127.0.0.1:1/", anonymous: true, `+firewall+"}")
}

func wantWarningAtLoad(t *testing.T, factory registry.Factory, config string) {
	t.Helper()
	block, err := registry.ParseBlock("cloud", []byte(config))
	must(t, err)

	var logged string
	ctx := logr.NewContext(t.Context(), funcr.New(func(_, line string) { logged += line }, funcr.Options{}))

	_, err = factory(ctx, provider.Options{Name: "cloud", Block: block, Owner: owner, Window: provider.Window{Clock: clock.RealClock{}}})
	if err != nil || !strings.Contains(logged, "WARNING: firewall.existingSourceRanges: 203.0.113.7/32") {
		t.Errorf("loading %s gave the error %v and the log %q", config, err, logged)
	}
}
