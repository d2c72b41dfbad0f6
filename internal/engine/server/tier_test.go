package server

import (
	"encoding/json/v2"
	"math"
	"net/http"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

func paidVendor(p *fleet.Proxy) {
	p.Tier, p.Price.PerGB, p.Attributes = 1, money.Unit*9/2, map[string]string{"source": "acme"}
}

// onVendor returns a Budget that covers paidVendor.
func onVendor(principals ...string) []*budget.Spec {
	return []*budget.Spec{{
		ID: "uid", Namespace: "ns", Name: "acme", Selector: map[string]string{"source": "acme"}, Principals: principals,
		Period: budget.Day, Measure: budget.Bytes, Limit: 1,
	}}
}

func (f *fixture) wantBarred(t *testing.T, body string) {
	t.Helper()
	a := f.want(t, http.StatusConflict, http.MethodPost, "/v1/leases", body)
	if a.code(t) != "no_match" || !strings.Contains(a.text, "raise maxTier") {
		t.Errorf("%s got %s", body, a.text)
	}
}

func TestMaxTier_LimitsALeaseAndMovesASession(t *testing.T) {
	f := newFixture(t)
	f.put("vendor", paidVendor)
	f.wantBarred(t, `{"maxTier":0}`)
	if a := f.want(t, http.StatusConflict, http.MethodPost, "/v1/leases",
		`{"maxTier":0,"selector":{"source":"other"}}`); strings.Contains(a.text, "maxTier") {
		t.Errorf("maxTier is blamed for a selector that matches nothing: %s", a.text)
	}

	for _, body := range []string{`{"maxTier":1}`, `{"maxTier":9}`, `{"maxTier":null}`, `{"session":"s"}`} {
		if a := f.want(t, http.StatusCreated, http.MethodPost, "/v1/leases",
			body); !strings.Contains(a.text, `"tier":1,"price":{"perGB":"4.5"}`) {
			t.Errorf("%s got %s", body, a.text)
		}
	}

	f.put("own")
	a := f.want(t, http.StatusCreated, http.MethodPost, "/v1/leases", `{"session":"s","maxTier":0}`)
	if !strings.Contains(a.text, `"name":"own"`) ||
		strings.Contains(a.text, "tier") || strings.Contains(a.text, "price") {
		t.Errorf("the session got %s", a.text)
	}

	for _, value := range []string{`-1`, `10`, `256`, `0.5`, `"1"`, `true`, `99999999999999999999`} {
		if a := f.want(t, http.StatusBadRequest, http.MethodPost, "/v1/leases",
			`{"maxTier":`+value+`}`); !strings.Contains(a.text, "/maxTier") {
			t.Errorf("%s got %s", value, a.text)
		}
	}
}

func TestBudget_KeepsDirectLeasesFromItsProxies(t *testing.T) {
	var book budget.Book
	f := newFixture(t, func(o *Options) { o.Budgets = &book })
	f.put("vendor", paidVendor)
	if code := f.want(t, http.StatusServiceUnavailable, http.MethodPost,
		"/v1/leases", `{}`).code(t); code != "not_leader" {
		t.Errorf("before the Budgets are known, a request gets %s", code)
	}
	book.SetBudgets(onVendor("another"))
	path := "/v1/leases/" + f.acquire(t, `{}`).LeaseID
	f.want(t, http.StatusOK, http.MethodPost, path+"/renew", `{}`)

	book.SetBudgets(onVendor(DefaultPrincipal))
	f.wantBarred(t, `{}`)
	if a := f.want(t, http.StatusConflict, http.MethodPost, path+"/renew", `{}`); a.code(t) != "draining" ||
		!strings.Contains(a.text, "Budget") {
		t.Errorf("the renewal got %s", a.text)
	}
	if a := f.want(t, http.StatusOK, http.MethodGet, path, ""); !strings.Contains(a.text, testPassword) {
		t.Error("the earlier lease has lost its credentials")
	}
}

func TestBudget_AppliesToARequestThatAlreadyWaits(t *testing.T) {
	var book budget.Book
	book.SetBudgets(nil)
	f := newWaitFixture(t, func(o *Options) { o.Budgets = &book })
	f.put("vendor", paidVendor, withCap(1))
	held := f.acquire(t, `{}`)
	conn, r := dial(t, f)
	write(t, conn, post(`{"waitSeconds":30}`))
	eventually.True(t, "the request waits", func() bool { return f.ledger.Waiting() == 1 })
	book.SetBudgets(onVendor())
	f.want(t, http.StatusNoContent, http.MethodDelete, "/v1/leases/"+held.LeaseID, "")
	if status := readStatus(t, r); status != http.StatusConflict || f.ledger.Live() != 0 {
		t.Errorf("the wait ended with %d, and %d leases are live", status, f.ledger.Live())
	}
}

func TestBudget_TheLeaseOfAGatewayDoesNotRevealCredentials(t *testing.T) {
	var book budget.Book
	book.SetBudgets(onVendor())
	f := newFixture(t, withGateways, func(o *Options) { o.Budgets = &book })
	f.put("own")
	f.put("vendor", paidVendor)
	req := gatewayapi.LeaseRequest{
		Host: "shop.example", TTL: 60_000, Session: "s", Bars: policy.Bars{{Tiers: policy.Below(1)}},
	}
	req.Principal.Name = DefaultPrincipal

	var granted gatewayapi.LeaseResponse
	if err := json.UnmarshalDecode(f.asGateway(t, http.MethodPost, gatewayapi.LeasePath, req), &granted); err != nil ||
		granted.Name != "ns/vendor" {
		t.Fatalf("the gateway got %+v, %v", granted, err)
	}

	for _, route := range [][3]string{
		{http.MethodGet, "/v1/sessions/s"}, {http.MethodGet, "/v1/leases/" + granted.ID},
		{http.MethodGet, "/v1/leases"},
		{http.MethodPost, "/v1/leases/" + granted.ID + "/renew", `{}`},
	} {
		if a := f.do(t, route[0], route[1], route[2]); a.StatusCode == http.StatusNotFound ||
			strings.Contains(a.text, testPassword) {
			t.Errorf("%s %s = %d %s", route[0], route[1], a.StatusCode, a.text)
		}
	}

	if l := f.acquire(t, `{"session":"s"}`); l.Proxy.Name != "own" {
		t.Errorf("a direct request for the session got %s", l.Proxy.Name)
	}
}

func TestReport_OnlyValidMovesThatThePrincipalMaySendToAPoolAreItsDemand(t *testing.T) {
	f := newFixture(t, withGateways)
	key := types.NamespacedName{Namespace: "ns", Name: "own"}
	f.ledger.SetPool(lease.Pool{Key: key, Placements: map[string]map[string]string{"default": nil}})
	valid := gatewayapi.MovedUp{Host: "shop.example", Tier: 1, Count: 1}
	moved := []gatewayapi.MovedUp{
		{Host: "shop.example", Tier: 1, Count: math.MaxInt},
		{Host: "shop.example", Tier: 1, Count: -5},
		{Host: "shop.example", Tier: 10, Count: 1},
		{Host: "Shop.Example", Tier: 1, Count: 1},
		{
			Host: "shop.example", Tier: 1, Count: 1,
			Principal: gatewayapi.Principal{Filter: gatewayapi.Filter{Namespaces: []string{"elsewhere"}}},
		},
	}

	want := maxReportedCount + gatewayapi.MaxMovedUp - len(moved)
	for range gatewayapi.MaxMovedUp {
		moved = append(moved, valid)
	}
	f.asGateway(t, http.MethodPost, gatewayapi.ReportPath, gatewayapi.Report{MovedUp: moved})
	if demand, _ := f.ledger.Observe(key, nil); demand.Waiting != want {
		t.Errorf("the demand is %d, want %d", demand.Waiting, want)
	}
}
