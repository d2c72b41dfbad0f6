package cli

import (
	"errors"
	"fmt"
	"html"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"
	clocktesting "k8s.io/utils/clock/testing"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// shopRig has the list of the proxies p0 to p4, behind a gateway whose clock stands still.
type shopRig struct {
	*gatewayRig
	pages      int
	refusesAll atomic.Bool
	stopped    *clocktesting.FakeClock
}

// newShopRig lets the site shop.test refuse the named proxies.
func newShopRig(t *testing.T, refused ...string) *shopRig {
	r := &shopRig{}
	r.gatewayRig, r.stopped = newStoppedGatewayRig(t)
	for n := range 5 {
		name := fmt.Sprint("p", n)
		r.addProxy(name, func(w http.ResponseWriter, req *http.Request) {
			if req.Host == "shop.test" && (slices.Contains(refused, name) || r.refusesAll.Load()) {
				w.WriteHeader(http.StatusForbidden)
			}
		}, func(p *fleet.Proxy) { p.Source = "list" })
	}
	r.settle()
	return r
}

func (r *shopRig) crawl(principal, host string, pages int) {
	for range pages {
		r.pages++
		r.getAs(principal, fmt.Sprintf("http://%s/%d", host, r.pages), "")
	}
	r.settle()
}

// wantViews waits until each view has a match for its pattern. A view is a command of epx, or the path of a
// page of the console.
func (r *gatewayRig) wantViews(patterns map[string]string) {
	r.Helper()
	console, stop := views{T: r.T}.openConsole()
	defer stop()

	eventually.Succeeds(r, "the views", func() error {
		var errs []error
		for view, pattern := range patterns {
			var text string
			if strings.HasPrefix(view, "/") {
				text = html.UnescapeString(withoutMarkup(console(view)))
			} else {
				out, notes, _ := epx(view)
				text = strings.Join(strings.Fields(out+notes), " ")
			}
			if !regexp.MustCompile(pattern).MatchString(text) {
				errs = append(errs, fmt.Errorf("%s does not match %s: %s", view, pattern, text))
			}
		}
		return errors.Join(errs...)
	})
}

func TestStanding_OutlastsAnIdleSiteAndARestartInEveryView(t *testing.T) {
	r := newShopRig(t, "p0")
	eventually.True(t, "the operator remembers the ban", func() bool {
		r.crawl("default", "shop.test", 5)
		return len(r.memory.Sites("", time.Time{})) > 0
	})

	r.stopped.Step(100 * time.Second)
	r.wantViews(map[string]string{"get cooldowns": `p0 .*shop.test blocked .*last choice$`, "/sites": `shop.test 4 of 5`})

	r.stopGateway()
	r.wantViews(map[string]string{"get cooldowns": `p0 .*shop.test blocked .*last choice$`})

	r.startGateway()
	r.wantViews(map[string]string{
		"get cooldowns":       `p0 .*shop.test blocked .*last choice$`,
		"status":              `Cooldowns 0, and 1 last choice .*shop.test can use 4 of 5 exits: 1 exit is a last choice`,
		"/":                   `0 cooldowns, 1 last choice`,
		"/proxies":            `Available 5 Last choice 1`,
		"/proxies/default/p0": `p0 Last choice .*Passed over .*shop.test \S+ Last choice`,
		"/sites":              `shop.test 4 of 5`,
		"/sites/shop.test":    `Usable exits 4 of 5 1 exit is a last choice`,
	})
	for range 10 {
		if exit := r.get("http://shop.test/", ""); exit == "p0" {
			t.Error("the gateway uses the last choice")
		}
	}

	wantOutputs(t, map[string][]string{"unban p0 --target shop.test": {"Ended 0 cooldowns and 1 last choice"}})
	r.wantViews(map[string]string{"get cooldowns": "There are no cooldowns", "status": `Cooldowns 0 Last hour`})
}

func TestStanding_TheFiguresAgreeWhenASiteHasRefusedEveryExit(t *testing.T) {
	r := newShopRig(t)
	r.crawl("default", "shop.test", 10)
	r.refusesAll.Store(true)
	eventually.True(t, "no exit is tried any more", func() bool {
		r.pages++
		return r.get(fmt.Sprint("http://shop.test/", r.pages), "") == ""
	})
	r.settle()

	console, stop := views{T: t}.openConsole()
	defer stop()
	var share []string
	eventually.Succeeds(t, "the share of blocked responses on the site's page", func() error {
		page := withoutMarkup(console("/sites/shop.test"))
		if share = regexp.MustCompile(`Blocked responses ([1-9][\d.]*%)`).FindStringSubmatch(page); share == nil {
			return errors.New(page)
		}
		return nil
	})
	r.wantViews(map[string]string{
		"status":           `Cooldowns 5 .*shop.test can use 0 of 5 exits: 5 exits are in cooldown`,
		"/":                `5 cooldowns, 0 last choices`,
		"/sites":           `shop.test 0 of 5 \d+ \S+( ms)? \S+ ` + share[1],
		"/sites/shop.test": `Usable exits 0 of 5 5 exits are in cooldown`,
	})
}

func spentBudget(name string, selector map[string]string, principals ...string) *budget.Spec {
	return &budget.Spec{
		ID: name, Namespace: "default", Name: name, Selector: selector, Principals: principals,
		Period: budget.Month, Measure: budget.Bytes,
	}
}

func TestStanding_NamesTheBudgetAndWhomItStops(t *testing.T) {
	r := newShopRig(t)
	r.crawl("alice", "shop.test", 1)
	r.crawl("default", "news.test", 1)

	r.budgets.SetBudgets([]*budget.Spec{spentBudget("hers", nil, "alice", "bob")})
	r.settle()
	const hers = "stopped for alice, bob by the Budget (default/)?hers"
	r.wantViews(map[string]string{
		"status":              `shop.test can use 0 of 5 exits: 5 exits are ` + hers,
		"/proxies/default/p0": `p0 Budget spent .*This proxy is ` + hers,
		"/providers":          `list Budget spent ` + hers,
		"/sites":              `shop.test 0 of 5 .*news.test 5 of 5`,
		"/sites/shop.test":    `Usable exits 0 of 5 5 exits are ` + hers,
		"/sites/news.test":    `Usable exits 5 of 5`,
	})

	r.budgets.SetBudgets([]*budget.Spec{
		spentBudget("a-share", map[string]string{"name": "p0"}, "alice"), spentBudget("vendor", map[string]string{"name": "p0"}),
	})
	r.settle()
	const everybodys = "stopped for everybody by the Budget (default/)?vendor"
	r.wantViews(map[string]string{
		"status":              `every site can use 4 of 5 exits: 1 exit is ` + everybodys,
		"get cooldowns":       everybodys,
		"/proxies/default/p0": `p0 Budget spent .*This proxy is ` + everybodys,
		"/sites/news.test":    `Usable exits 4 of 5 1 exit is ` + everybodys,
	})
}

func TestStanding_APrincipalSeesNoOtherPrincipalAndNoSiteOfTheirs(t *testing.T) {
	r := newShopRig(t, "p0")
	r.crawl("default", "shop.test", 10)
	r.budgets.SetBudgets([]*budget.Spec{
		spentBudget("shared", map[string]string{"name": "p1"}, "bob", "alice"),
		spentBudget("bobs", map[string]string{"name": "p2"}, "bob"),
	})
	r.settle()
	r.wantViews(map[string]string{"get cooldowns": "shop.test"})

	alice, err := client.New(client.Options{BaseURL: os.Getenv("EGRESS_API"), Token: alicesToken})
	r.must(err)
	defer alice.Close(t.Context())
	for _, q := range []client.StandingsQuery{{}, {Site: "shop.test"}} {
		eventually.Succeeds(t, "what alice sees", func() error {
			all, err := alice.Standings(t.Context(), q)
			var got []string
			for _, p := range all.Proxies {
				got = append(got, fmt.Sprint(p.Proxy, " ", p.Target, p.Budget, p.Principals))
			}
			if err == nil && (fmt.Sprint(got) != "[default/p1 default/shared[alice]]" || q.Site == "" && len(all.Sites) > 1) {
				err = fmt.Errorf("%v at %v", got, all.Sites)
			}
			return err
		})
	}
}

func TestStanding_TheViewsOfALongListSayWhatTheyLeaveOut(t *testing.T) {
	const proxies, sites = 2500, 5
	r, _ := newStoppedGatewayRig(t)
	for n := range proxies {
		key := types.NamespacedName{Namespace: "default", Name: fmt.Sprint("an-entry-of-a-long-list-", n)}
		r.fleet.Apply(&fleet.Proxy{
			Key: key, UID: key.Name, Mode: v1alpha1.ModeExternal, Provisioned: true, HasNoStatus: true,
			Endpoint: fleet.Endpoint{Scheme: "http", Host: "127.0.0.1", Port: int32(1 + n)}, Tier: 1,
		})
		r.fleet.SetVerdict(key, fleet.Verdict{Subject: r.fleet.Get(key).Subject(), Health: fleet.Healthy})
	}
	// The operator lists the sites that it remembers, and each of them excludes every proxy.
	var hosts []string
	for n := range sites {
		host := fmt.Sprintf("shop%d.test", n)
		hosts = append(hosts, host)
		r.memory.Treat(&gatewayapi.Treatment{Namespace: "default", Site: "all", Principal: host, Host: host, Refused: true}, time.Now())
	}
	r.sites.Set(site.NewIndex([]*site.Spec{{Namespace: "default", Name: "none", Hosts: hosts, BarredTiers: policy.Only(1)}}))

	eventually.Succeeds(t, "epx status", func() error {
		out, notes, _ := epx("status")
		if !strings.Contains(out, "can use 0 of 2500 exits") || !strings.Contains(out, "No gateway has examined the exits of 1 site;") {
			return errors.New(out + notes)
		}
		return nil
	})
}
