package server

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

func TestCooldowns_ReportWithoutALeaseAndList(t *testing.T) {
	f := newFixture(t)
	f.put("a")
	f.put("b")
	f.put("c", func(p *fleet.Proxy) { p.ExitAddress = "" })

	for _, body := range []string{
		`{"proxy":"ns/a","result":"banned","target":"shop.example"}`,
		`{"proxy":"ns/b","result":"rate_limited","target":"shop.example","cooldownSeconds":1}`,
		`{"proxy":"ns/c","result":"rate_limited","cooldownSeconds":30}`,
		`{"proxy":"ns/c","result":"banned","target":"news.example","cooldownSeconds":99999999999999999999}`,
	} {
		f.want(t, http.StatusNoContent, http.MethodPost, "/v1/cooldowns", body)
	}

	at := func(d time.Duration) string { return timestamp(epoch.Add(d)) }
	all := []cooldownView{
		{"ns/a", f.address("a"), "198.51.100.7", "shop.example", "banned", at(10 * time.Minute)},
		{"ns/b", f.address("b"), "198.51.100.7", "shop.example", "banned", at(10 * time.Minute)},
		{"ns/c", f.address("c"), "", "", "rate_limited", at(30 * time.Second)},
		{"ns/c", f.address("c"), "", "news.example", "banned", at(24 * time.Hour)},
	}

	for query, want := range map[string][]cooldownView{
		"limit=1": all, "target=shop.example": all[:3], "proxy=ns/c&limit=1": all[2:], "proxy=ns/nobody": nil,
	} {
		var got []cooldownView
		for next := ""; ; {
			var page struct {
				Cooldowns []cooldownView
				Count     int
				Continue  string
			}
			f.want(t, http.StatusOK, http.MethodGet, "/v1/cooldowns?"+query+next, "").into(t, &page)
			if got, next = append(got, page.Cooldowns...), "&continue="+page.Continue; page.Continue == "" {
				break
			}
		}

		if !slices.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", query, got, want)
		}
	}
}

func TestCooldowns_BadInputNamesTheField(t *testing.T) {
	f := newFixture(t)
	f.put("a")
	for _, tc := range [][4]string{
		{"POST", "/v1/cooldowns", `{"result":"banned"}`, "/proxy"},
		{"POST", "/v1/cooldowns", `{"proxy":"a","result":"banned"}`, "/proxy"},
		{"POST", "/v1/cooldowns", `{"proxy":"ns/a","result":"banned","cooldownSeconds":0}`, "/cooldownSeconds"},
		{"POST", "/v1/cooldowns", `{"proxy":"ns/a","result":"banned","cooldownSeconds":"60"}`, "/cooldownSeconds"},
		{"POST", "/v1/cooldowns", `{"proxy":"ns/a","result":"banned","target":"https://shop.example"}`, "/target"},
		{"POST", "/v1/leases/x/report", `{"proxy":"ns/a","result":"banned"}`, "/proxy"},
		{"GET", "/v1/cooldowns?proxy=a", "", "proxy"},
		{"GET", "/v1/cooldowns?target=", "", "target"},
		{"GET", "/v1/cooldowns?continue=abc", "", "continue"},
		{"GET", "/v1/leases?continue=abc", "", "continue"},
		{"GET", "/v1/leases?limit=0", "", "limit"},
	} {
		if a := f.want(t, http.StatusBadRequest, tc[0], tc[1], tc[2]); !strings.Contains(a.text, tc[3]) {
			t.Errorf("%v: %s", tc, a.text)
		}
	}
	f.acquire(t, `{"target":"shop.example"}`)
}

func TestLists_ShowOnlyWhatThePrincipalMaySee(t *testing.T) {
	f := newFixture(t, func(o *Options) {
		o.Tokens = tokens{"other": {Name: "other", Namespaces: []string{"elsewhere"}}}
	})
	f.put("a")
	l := f.acquire(t, `{"target":"shop.example"}`)
	f.want(t, http.StatusNoContent, http.MethodPost, "/v1/leases/"+l.LeaseID+"/report", `{"result":"banned"}`)
	if a := f.want(t, http.StatusOK, http.MethodGet, "/v1/leases", ""); !strings.Contains(a.text, l.LeaseID) ||
		strings.Contains(a.text, "SENTINEL") {
		t.Errorf("want the lease without credentials: %s", a.text)
	}

	asOther := func(name, body string) answer {
		return f.raw(t, []byte(strings.Replace(call(name, body), testToken, "other", 1)))
	}
	for _, list := range []string{"leases", "cooldowns"} {
		if a := asOther("GET /v1/"+list, ""); !strings.Contains(a.text, `"`+list+`":[]`) {
			t.Errorf("another principal sees %s", a.text)
		}
	}

	if a := asOther("POST /v1/cooldowns", `{"proxy":"ns/a","result":"banned"}`); a.StatusCode != http.StatusNotFound {
		t.Errorf("another principal's report got %d", a.StatusCode)
	}
}

func TestReport_AnEmptyTargetMeansThatOfTheLease(t *testing.T) {
	f := newFixture(t)
	f.put("a")
	const report = `{"result":"banned","target":""}`
	f.want(t, http.StatusBadRequest, http.MethodPost, "/v1/cooldowns", `{"proxy":"ns/a","result":"banned","target":""}`)
	f.want(t, http.StatusBadRequest, http.MethodPost, "/v1/leases/"+f.acquire(t, `{}`).LeaseID+"/report", report)
	f.want(t, http.StatusNoContent, http.MethodPost,
		"/v1/leases/"+f.acquire(t, `{"target":"shop.example"}`).LeaseID+"/report", report)

	var page struct {
		Cooldowns []cooldownView
		Count     int
	}
	f.want(t, http.StatusOK, http.MethodGet, "/v1/cooldowns", "").into(t, &page)
	if len(page.Cooldowns) != 1 || page.Cooldowns[0].Target != "shop.example" {
		t.Errorf("the cooldowns are %v", page.Cooldowns)
	}
}

// address returns the host and port of a proxy in the namespace ns.
func (f *fixture) address(name string) string {
	return f.server.o.Fleet.Get(types.NamespacedName{Namespace: "ns", Name: name}).Endpoint.Address()
}
