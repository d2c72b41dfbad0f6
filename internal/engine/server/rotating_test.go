package server

import (
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

func rotatingWith(r v1alpha1.Rotating) func(*fleet.Proxy) {
	return func(p *fleet.Proxy) {
		p.Mode = v1alpha1.ModeExternal
		p.Provider = ""
		p.ExitAddress = ""
		p.Attributes = nil
		p.Rotating = fleet.RotatingSpec(&r)
	}
}

var withIDs = rotatingWith(v1alpha1.Rotating{
	Username: "customer-{username}[-cc-{country}]", Password: "{password}_session-{id}",
	Choices: map[string]v1alpha1.ChoiceValues{"country": {"*"}},
})

func TestRotating_ALeaseHasFinishedCredentialsThatNothingElseShows(t *testing.T) {
	f := newFixture(t)
	f.put("acme", withIDs)
	first := f.acquire(t, `{"selector":{"country":"us"}}`)
	second := f.acquire(t, `{}`)
	password := regexp.MustCompile("^" + testPassword + "_session-[0-9]+$")
	for username, l := range map[string]leaseView{
		"customer-" + testUser + "-cc-us": first, "customer-" + testUser: second,
	} {
		if auth := l.Proxy.Auth; auth.Username != username || !password.MatchString(auth.Password) || l.Exit == "" {
			t.Errorf("got %+v and the exit %q, want the user name %s", auth, l.Exit, username)
		}
	}

	if first.Exit == second.Exit || first.Proxy.Auth.Password == second.Proxy.Auth.Password {
		t.Error("two leases share an exit")
	}

	var renewed leaseView
	f.want(t, http.StatusOK, http.MethodPost, "/v1/leases/"+first.LeaseID+"/renew", `{}`).into(t, &renewed)
	if renewed.Exit != first.Exit || *renewed.Proxy.Auth != *first.Proxy.Auth {
		t.Errorf("the renewal changed %+v to %+v", first.Proxy.Auth, renewed.Proxy.Auth)
	}

	leases := f.want(t, http.StatusOK, http.MethodGet, "/v1/leases", "").text
	if !strings.Contains(leases, first.Exit) {
		t.Errorf("the list of leases does not name the exit: %s", leases)
	}
	if shown := leases + f.want(t, http.StatusOK, http.MethodGet, "/v1/proxies", "").text +
		f.logs.String(); strings.Contains(shown, "SENTINEL") {
		t.Errorf("a list or the log has credentials: %s", shown)
	}
	if code := f.want(t, http.StatusConflict, http.MethodPost, "/v1/leases",
		`{"selector":{"country":"de-sessid-1"}}`).code(t); code != "no_match" {
		t.Errorf("a selector with a parameter got %s", code)
	}
}

func TestRotating_AnOpenAPIGivesThePortOfAnExitAndNoCredentials(t *testing.T) {
	f := newFixture(t, open)
	f.put("acme", rotatingWith(v1alpha1.Rotating{Ports: &v1alpha1.PortRange{From: 10001, To: 10002}}))
	var ports []int32
	for range 2 {
		p := f.acquire(t, `{}`).Proxy
		ports = append(ports, p.Port)
		if p.URL != fmt.Sprint("http://acme.proxies.test:", p.Port) || p.Auth != nil {
			t.Errorf("the lease has the URL %s, the port %d and the credentials %v", p.URL, p.Port, p.Auth)
		}
	}

	if slices.Sort(ports); !slices.Equal(ports, []int32{10001, 10002}) {
		t.Errorf("the leases have the ports %v", ports)
	}
}

func TestRotating_ProxiesShowChoicesAndAnExhaustedAccount(t *testing.T) {
	f := newFixture(t)
	f.put("acme", withIDs)
	f.put("spent", rotatingWith(v1alpha1.Rotating{}))
	key := types.NamespacedName{Namespace: "ns", Name: "spent"}
	f.fleet.SetVerdict(key, fleet.Verdict{
		Subject: f.fleet.Get(key).Subject(), Health: fleet.Unhealthy,
		Reason: v1alpha1.ReasonAccountExhausted, Message: "no traffic is left",
	})

	for _, tc := range [][2]string{
		{"/ns/acme", `"rotating":{"choices":{"country":["*"]},"sessions":true}`},
		{"/ns/spent", `"rotating":{"choices":{},"sessions":false}`},
		{"", `"exhausted":"no traffic is left"`},
		{"?attr.country=us", `"name":"acme"`},
	} {
		if got := f.want(t, http.StatusOK, http.MethodGet, "/v1/proxies"+tc[0], "").text; strings.Count(got,
			tc[1]) != 1 {
			t.Errorf("/v1/proxies%s: want %s once in %s", tc[0], tc[1], got)
		}
	}
}

// reportRoutes are the paths and first fields of the reports that can name an exit of the session
// "cart".
var reportRoutes = [][2]string{
	{"/v1/sessions/cart/report", ""},
	{"/v1/sessions/cart/report", `"proxy":"ns/acme",`},
	{"/v1/cooldowns", `"proxy":"ns/acme",`},
}

func TestRotating_RepeatedReportsOfOneExitMoveASessionOnce(t *testing.T) {
	f := newFixture(t)
	f.put("acme", withIDs)
	for _, route := range reportRoutes {
		exits := []string{f.acquire(t, `{"session":"cart"}`).Exit}
		for range 8 {
			f.want(t, http.StatusNoContent, http.MethodPost, route[0],
				`{`+route[1]+`"result":"banned","exit":"`+exits[0]+`"}`)
			exits = append(exits, f.acquire(t, `{"session":"cart"}`).Exit)
		}

		if exits = slices.Compact(exits); len(exits) != 2 {
			t.Errorf("%v: the session had the exits %v, want two", route, exits)
		}
	}

	if got := f.want(t, http.StatusOK, http.MethodGet, "/v1/cooldowns", "").text; strings.Contains(got, "acme") {
		t.Errorf("the reports started a cooldown: %s", got)
	}
}

func TestRotating_ABadExitNamesTheFieldAndChangesNothing(t *testing.T) {
	f := newFixture(t)
	f.put("acme", withIDs)
	l := f.acquire(t, `{"session":"cart"}`)
	values := []string{
		`""`, `7`, `["` + l.Exit + `"]`, `"` + l.Exit + `A"`, `"abcdefghijklmnop"`,
		`"AAAAAAA\nAAAAAAAA"`, `"AAAAAAAÄAAAAAAA"`,
	}

	for _, route := range append(slices.Clone(reportRoutes), [2]string{"/v1/leases/" + l.LeaseID + "/report", ""}) {
		for _, value := range values {
			a := f.want(t, http.StatusBadRequest, http.MethodPost, route[0],
				`{`+route[1]+`"result":"banned","exit":`+value+`}`)
			if a.code(t) != "invalid_request" || !strings.Contains(a.text, "/exit") {
				t.Errorf("%s with the exit %s: %s", route[0], value, a.text)
			}
		}
		f.want(t, http.StatusNoContent, http.MethodPost, route[0],
			`{`+route[1]+`"result":"banned","exit":"AAAAAAAAAAAAAAAA"}`)
	}

	if f.acquire(t, `{"session":"cart"}`).Exit != l.Exit {
		t.Error("the session has moved")
	}
}
