package clouds

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/test/fakecloud"
)

func wantClass(t *testing.T, what string, err, class error, text string) {
	t.Helper()
	if provider.Class(err) != class || !strings.Contains(fmt.Sprint(err), text) {
		t.Errorf("%s = %v, want class %q and the text %q", what, err, class, text)
	}
}

func TestCredentials_OfAnotherAccountNeverShowAbsence(t *testing.T) {
	eachCloud(t, fakecloud.Options{}, func(t *testing.T, w *world) {
		p := w.provider()
		ref := w.create(p, w.request())
		w.clock.Step(time.Hour)
		w.useSecret(fakecloud.OtherSecret)

		_, err := p.Get(t.Context(), ref)
		wantClass(t, "Get", err, provider.ErrDenied, "")
		_, err = p.ListByTag(t.Context())
		wantClass(t, "ListByTag", err, provider.ErrDenied, "")
		wantClass(t, "Delete", p.Delete(t.Context(), ref), provider.ErrDenied, "")
		req := w.request()
		wantClass(t, "Create", p.Create(t.Context(), req, w.ref(req)), provider.ErrDenied, "")

		w.useSecret(fakecloud.RotatedSecret)
		if inst := w.get(p, ref); inst.State != provider.StateRunning {
			t.Errorf("with rotated credentials the instance is %s", inst.State)
		}
	})
}

func TestCredentials_UnusableFileSendsNothing(t *testing.T) {
	eachCloud(t, fakecloud.Options{}, func(t *testing.T, w *world) {
		p := w.provider()

		for _, content := range []string{"", "token: " + fakecloud.Secret, "[other]\naws_access_key_id = " + fakecloud.Secret} {
			must(t, os.WriteFile(w.file, []byte(content), 0o600))
			_, err := p.ListByTag(t.Context())
			if wantClass(t, "ListByTag", err, provider.ErrDenied, "credentials"); strings.Contains(fmt.Sprint(err), fakecloud.Secret) {
				t.Errorf("the error quotes the file: %v", err)
			}
		}

		must(t, os.Remove(w.file))
		_, err := p.ListByTag(t.Context())
		if wantClass(t, "ListByTag", err, provider.ErrDenied, "credentials"); len(w.Requests()) > 0 {
			t.Errorf("%d requests were sent", len(w.Requests()))
		}
	})
}

func TestCredentials_AWSChainReadsTheEnvironment(t *testing.T) {
	eachCloud(t, fakecloud.Options{}, func(t *testing.T, w *world) {
		for key, value := range map[string]string{
			"AWS_ACCESS_KEY_ID": fakecloud.Secret, "AWS_SECRET_ACCESS_KEY": "secret", "AWS_PROFILE": "", "AWS_CONFIG_FILE": os.DevNull, "AWS_SHARED_CREDENTIALS_FILE": os.DevNull,
		} {
			t.Setenv(key, value)
		}

		w.file = ""
		w.create(w.provider(), w.request())
	}, fakecloud.AWS)
}

func TestGet_ResponseThatIsNoListIsNotAbsence(t *testing.T) {
	eachCloud(t, fakecloud.Options{}, func(t *testing.T, w *world) {
		p := w.provider()
		ref := w.create(p, w.request())
		w.clock.Step(time.Hour)

		for _, body := range []string{"{}", "null", " ", "<html><body>Sign in</body></html>", "<DescribeInstancesResponse></DescribeInstancesResponse>"} {
			w.always(fakecloud.OpFind, fakecloud.Fault{Body: body})
			_, err := p.Get(t.Context(), ref)
			wantClass(t, "Get with the body "+body, err, provider.ErrTransient, "")
		}
	})
}

func TestGet_ErrorPageIsReportedByItsStatus(t *testing.T) {
	eachCloud(t, fakecloud.Options{}, func(t *testing.T, w *world) {
		p := w.provider()
		ref := w.create(p, w.request())
		w.clock.Step(time.Hour)
		w.always(fakecloud.OpFind, fakecloud.Fault{ErrorPage: http.StatusBadGateway})

		_, err := p.Get(t.Context(), ref)
		wantClass(t, "Get", err, provider.ErrTransient, "502 Bad Gateway")
		if strings.Contains(fmt.Sprint(err), "<") {
			t.Errorf("the error contains markup: %v", err)
		}
	})
}

func TestCreate_ClassifiesRefusalsAndSendsOnce(t *testing.T) {
	eachCloud(t, fakecloud.Options{}, func(t *testing.T, w *world) {
		p := w.provider()

		for fault, class := range map[fakecloud.Fault]error{
			{Refuse: fakecloud.Quota}: provider.ErrQuotaExceeded, {Refuse: fakecloud.StockOut}: provider.ErrQuotaExceeded,
			{Refuse: fakecloud.Throttled}: provider.ErrTransient, {Refuse: fakecloud.Broken}: provider.ErrTransient, {Reset: true}: provider.ErrTransient,
			{Refuse: fakecloud.Invalid}: provider.ErrPermanent, {Refuse: fakecloud.Forbidden}: provider.ErrPermanent,
			{Refuse: fakecloud.Unauthorized}: provider.ErrDenied,
		} {
			w.always(fakecloud.OpCreate, fault)
			req, before := w.request(), w.count(fakecloud.OpCreate)
			wantClass(t, fmt.Sprintf("Create with %+v", fault), p.Create(t.Context(), req, w.ref(req)), class, "")
			if sent := w.count(fakecloud.OpCreate) - before; sent != 1 {
				t.Errorf("with %+v, the creation was sent %d times", fault, sent)
			}
		}
	})
}

func TestCreate_ErrorHidesWhatTheCloudQuotes(t *testing.T) {
	eachCloud(t, fakecloud.Options{}, func(t *testing.T, w *world) {
		req := w.request()
		req.Credentials, req.CloudInit = &provider.Credentials{Password: "sentinel-password"}, "#cloud-config\nkey: sentinel-of-the-user-data\n"
		w.always(fakecloud.OpCreate, fakecloud.Fault{Refuse: fakecloud.Invalid, Message: "bad value " + req.CloudInit + " sentinel-password " + fakecloud.Secret})

		err := w.provider().Create(t.Context(), req, w.ref(req))
		if wantClass(t, "Create", err, provider.ErrPermanent, "bad value"); strings.Contains(fmt.Sprint(err), "sentinel") {
			t.Errorf("the error has a secret: %v", err)
		}
	})
}

func TestPlan_RejectsOpenProxies(t *testing.T) {
	const unused = "cloudInit does not use ${PROXY_PASSWORD}"
	eachCloud(t, fakecloud.Options{}, func(t *testing.T, w *world) {
		existing := w.create(w.provider(), w.request())
		w.extra = ""
		p, req := w.provider(), w.request()
		req.CloudInit = "user: crawler"

		for credentials, text := range map[*provider.Credentials]string{
			nil: "spec.auth is missing", {Username: "crawler"}: unused, {Username: "crawler", Password: "sentinel"}: unused,
		} {
			req.Credentials = credentials
			_, err := p.Plan(t.Context(), req)
			wantClass(t, "Plan", err, provider.ErrPermanent, text)
			if text := fmt.Sprint(err); provider.Reason(err) != provider.ReasonOpenProxyRefused || !strings.Contains(text, "firewall.manage") || strings.Contains(text, "sentinel") {
				t.Errorf("Plan = %v, want OpenProxyRefused with a remedy and without the password", err)
			}
		}

		_, err := p.Plan(t.Context(), request(provider.Placement{}))
		wantClass(t, "Plan of an open proxy with another mistake", err, provider.ErrPermanent, "placement.")

		must(t, p.Delete(t.Context(), existing))
		req.Credentials, req.CloudInit = &provider.Credentials{Username: "crawler", Password: "sentinel"}, "password: sentinel"
		w.create(p, req)
	})
}

func TestCreate_SendsNothingThatIsInvalidOrNeedless(t *testing.T) {
	eachCloud(t, fakecloud.Options{}, func(t *testing.T, w *world) {
		p, req := w.provider(), w.request()
		otherUID, noAttempt, old := w.ref(req), w.ref(req), w.ref(req)
		otherUID.UID, noAttempt.Attempt, old.RequestedAt = "another", 0, old.RequestedAt.Add(-w.window.CallTimeout)

		wantClass(t, "Create for another UID", p.Create(t.Context(), req, otherUID), provider.ErrPermanent, "")
		wantClass(t, "Create without an attempt", p.Create(t.Context(), req, noAttempt), provider.ErrPermanent, "")
		if err := p.Create(t.Context(), req, old); provider.Reason(err) != provider.ReasonWindowClosed || len(w.Requests()) > 0 {
			t.Errorf("Create after the window = %v, with %d requests", err, len(w.Requests()))
		}

		ended, cancel := context.WithCancel(t.Context())
		cancel()
		_, err := p.Plan(ended, req)
		wantClass(t, "Plan with an ended context", err, provider.ErrTransient, "")

		w.create(p, req)
		if w.create(w.provider(), req); w.count(fakecloud.OpCreate) != 1 {
			t.Error("the creation of an existing machine was sent again")
		}
	})
}

func TestLabels_HoldTheLongestNames(t *testing.T) {
	eachCloud(t, fakecloud.Options{}, func(t *testing.T, w *world) {
		o := provider.Owner{Installation: "-" + strings.Repeat("i", 61) + "-", Cluster: strings.Repeat("c", 63)}
		p, req := w.providerOf("cloud", o), w.request()
		req.Namespace, req.ProxyName = strings.Repeat("n", 63), strings.Repeat("ab.c-d", 42)+"e"
		ref := w.ref(req)
		ref.Attempt = 1 << 62

		must(t, p.Create(t.Context(), req, ref))
		if listed := w.list(p); len(listed) != 1 || listed[0].Marks != o.MarksFor(req, ref) {
			t.Errorf("the list is %+v", listed)
		}
	})
}

func TestList_MissesNoSurvivorWhilePagesShift(t *testing.T) {
	eachCloud(t, fakecloud.Options{PageSize: 2}, func(t *testing.T, w *world) {
		p := w.provider()
		for before := range 4 {
			for len(w.Machines()) < 7 {
				w.create(p, w.request())
			}

			machines, pages := w.Machines(), 0
			w.OnRequest(func(op fakecloud.Op) fakecloud.Fault {
				if op == fakecloud.OpList {
					if pages++; pages == before+2 {
						// Replace one machine with another, so that the total stays the same.
						w.Vanish(machines[0].Name)
						w.create(w.provider(), w.request())
					}
				}
				return fakecloud.Fault{}
			})

			listed := w.list(p)
			for _, m := range machines[1:] {
				if !slices.ContainsFunc(listed, func(i provider.Instance) bool {
					return i.ID == w.Kind.ID(m.Zone, m.Name) && i.State == provider.StateRunning
				}) {
					t.Errorf("with a deletion before request %d, machine %d is missing", before+2, m.ID)
				}
			}
		}
	})
}

func TestTwins_AreOneFailedInstanceAndAreDeletedTogether(t *testing.T) {
	eachCloud(t, fakecloud.Options{}, func(t *testing.T, w *world) {
		p := w.provider()
		ref := w.create(p, w.request())
		w.Place(w.Machines()[0])

		inst, listed := w.get(p, ref), w.list(p)
		if inst.State != provider.StateFailed || !inst.Left || len(listed) != 1 || listed[0].State != provider.StateFailed {
			t.Fatalf("Get shows %+v and the list %+v", inst, listed)
		}

		ref.Identity = inst.Identity
		deletions := 0
		w.OnRequest(func(op fakecloud.Op) (f fakecloud.Fault) {
			if op == fakecloud.OpDelete {
				deletions++
				f.Reset = deletions == 2
			}
			return f
		})

		wantClass(t, "the interrupted Delete", p.Delete(t.Context(), ref), provider.ErrTransient, "")
		must(t, w.provider().Delete(t.Context(), ref))
		if left := w.Machines(); len(left) > 0 {
			t.Errorf("%d machines are left", len(left))
		}
	}, fakecloud.AWS, fakecloud.DigitalOcean)
}

func TestDuplicateNames_OlderAttemptIsShownAndDeletedAlone(t *testing.T) {
	eachCloud(t, fakecloud.Options{}, func(t *testing.T, w *world) {
		p, req := w.provider(), w.request()
		w.once(fakecloud.OpCreate, fakecloud.Fault{ArriveAfter: time.Hour})
		old := w.ref(req)
		wantClass(t, "the delayed Create", p.Create(t.Context(), req, old), provider.ErrTransient, "")

		current := old
		current.Attempt = 2
		must(t, p.Create(t.Context(), req, current))
		untouched := w.place(old.ID)
		w.clock.Step(time.Hour)

		if listed := w.list(p); len(listed) != 1 || listed[0].State == provider.StateRunning {
			t.Errorf("the list %+v would not make the reconciler look", listed)
		}
		inst := w.get(p, current)
		if inst.Marks.Attempt != 1 {
			t.Fatalf("Get shows attempt %d", inst.Marks.Attempt)
		}

		old.Identity = inst.Identity
		must(t, p.Delete(t.Context(), old))
		if inst := w.get(p, current); inst.Marks.Attempt != 2 || inst.State != provider.StateRunning || !untouched() {
			t.Errorf("afterwards Get shows %+v, and the foreign machine is untouched: %t", inst, untouched())
		}
	}, fakecloud.AWS, fakecloud.DigitalOcean)
}

func TestFirewall_IsCreatedAttachedAndCorrected(t *testing.T) {
	eachCloud(t, fakecloud.Options{}, func(t *testing.T, w *world) {
		w.extra = managed
		p := w.provider()
		w.create(p, w.request())
		check := func(when string) {
			t.Helper()
			var all []fakecloud.Firewall
			w.Firewalls(func(f *fakecloud.Firewall) { all = append(all, *f) })
			if len(all) != 1 || !slices.Contains(w.Machines()[0].Firewalls, all[0].ID) ||
				!slices.Equal(slices.Sorted(slices.Values(all[0].Inbound)), []string{"tcp 3128 198.19.0.0/24", "tcp 3128 198.19.7.7/32"}) {
				t.Fatalf("%s, the firewalls are %+v and the machine has %q", when, all, w.Machines()[0].Firewalls)
			}
		}

		check("after Create")

		changes := w.count(fakecloud.OpFirewall)
		if w.list(w.provider()); w.count(fakecloud.OpFirewall) != changes {
			t.Error("a restart changed a correct firewall")
		}

		w.Firewalls(func(f *fakecloud.Firewall) {
			f.Inbound = []string{"tcp 3128 0.0.0.0/0", "tcp 3128 198.19.0.0/24", "tcp 22 198.19.0.0/24"}
		})
		w.clock.Step(10 * time.Minute)
		restore := w.always(fakecloud.OpFirewall, fakecloud.Fault{Refuse: fakecloud.Forbidden})
		w.list(p)
		if s := p.(provider.Checker).Check(t.Context())[0]; !s.Ready || !strings.HasPrefix(s.Message, provider.WarningPrefix) {
			t.Errorf("while the firewall cannot be changed, the status is %+v", s)
		}

		req := w.request()
		wantClass(t, "Create behind a wrong firewall", p.Create(t.Context(), req, w.ref(req)), provider.ErrPermanent, "")

		restore()
		w.list(p)
		check("after an edit")

		req.Port = 8080
		_, err := p.Plan(t.Context(), req)
		wantClass(t, "Plan with a closed port", err, provider.ErrPermanent, "firewall.ports [3128]; use one of those ports (spec.port, or --port")
	})
}

func TestFirewall_OfAnotherOwnerIsLeftAlone(t *testing.T) {
	eachCloud(t, fakecloud.Options{}, func(t *testing.T, w *world) {
		w.extra = managed
		w.list(w.provider())
		w.Firewalls(func(f *fakecloud.Firewall) { f.Labels, f.Inbound = nil, []string{"tcp 22 0.0.0.0/0"} })
		changes, req := w.count(fakecloud.OpFirewall), w.request()

		err := w.provider().Create(t.Context(), req, w.ref(req))
		if !errors.Is(err, provider.ErrPermanent) || w.count(fakecloud.OpFirewall) != changes || len(w.Machines()) > 0 {
			t.Errorf("Create = %v, with %d changes of the firewall", err, w.count(fakecloud.OpFirewall)-changes)
		}
	})
}
