package server

import (
	"net/http"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

func (f *fixture) acquireWithKey(t *testing.T) answer {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPost,
		"http://"+f.addr+"/v1/leases", strings.NewReader(`{}`))
	if err != nil {
		t.Fatal(err)
	}

	req.Header.Set("Authorization", "Bearer "+testToken)
	req.Header.Set("Idempotency-Key", "one")
	return f.send(t, req)
}

func TestLease_EndsWhenItsAddressIsLost(t *testing.T) {
	key := types.NamespacedName{Namespace: "ns", Name: "a"}
	for how, lose := range map[string]func(*fixture){
		"the status has no address": func(f *fixture) {
			f.put("a", func(p *fleet.Proxy) { p.Endpoint, p.Provisioned = fleet.Endpoint{Scheme: "http"}, false })
		},
		"the backend reports the instance gone": func(f *fixture) {
			f.fleet.SetGone(key, f.fleet.Get(key).Instance(), true)
		},
		"another proxy has the address": func(f *fixture) {
			f.put("b", func(p *fleet.Proxy) { p.Endpoint, p.ObservedAt = f.fleet.Get(key).Endpoint, epoch.Add(1) })
		},
	} {
		for call, ask := range map[string]func(*testing.T, *fixture, string) answer{
			"get": func(t *testing.T, f *fixture, id string) answer {
				return f.do(t, http.MethodGet, "/v1/leases/"+id, "")
			},
			"renew": func(t *testing.T, f *fixture, id string) answer {
				return f.do(t, http.MethodPost, "/v1/leases/"+id+"/renew", "{}")
			},
			"replay": func(t *testing.T, f *fixture, _ string) answer { return f.acquireWithKey(t) },
		} {
			t.Run(call+" after "+how, func(t *testing.T) {
				f := newFixture(t)
				f.put("a")
				var l leaseView
				f.acquireWithKey(t).into(t, &l)
				lose(f)
				if a := ask(t, f, l.LeaseID); a.StatusCode != http.StatusGone || a.code(t) != "proxy_gone" {
					t.Errorf("%d %s", a.StatusCode, a.text)
				}

				// Clients do not release a lease that is gone, so it must not count against the cap.
				if live := f.ledger.Live(); live != 0 {
					t.Errorf("%d leases are live", live)
				}
				f.want(t, http.StatusNoContent, http.MethodPost, "/v1/leases/"+l.LeaseID+"/report", `{"result":"ok"}`)
			})
		}
	}
}

func TestLease_KeepsItsCredentialsWhileTheSecretIsUnreadable(t *testing.T) {
	f := newFixture(t)
	f.put("a")
	l := f.acquire(t, `{}`)
	f.put("a", func(p *fleet.Proxy) { p.Credentials, p.CredentialsMissing = nil, true })
	var renewed leaseView
	f.want(t, http.StatusOK, http.MethodPost, "/v1/leases/"+l.LeaseID+"/renew", "{}").into(t, &renewed)
	if auth := renewed.Proxy.Auth; auth == nil || auth.Password != testPassword {
		t.Errorf("the renewed lease has the credentials %v", auth)
	}
}

func TestLease_IsReleasedWhenItCannotBeEncoded(t *testing.T) {
	f := newFixture(t)
	f.put("a", func(p *fleet.Proxy) { p.Credentials.Password = "p\xe4ss" })
	f.want(t, http.StatusInternalServerError, http.MethodPost, "/v1/leases", `{}`)
	if live := f.ledger.Live(); live != 0 {
		t.Errorf("%d leases are live", live)
	}
}
