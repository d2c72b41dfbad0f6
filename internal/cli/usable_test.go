package cli

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/proxyspec"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/rotating"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

// heldBack is a site at which the gateway passes over some proxies for one reason.
type heldBack struct {
	host string
	// proxies are passed over, and so is the proxy unpaid at every site.
	proxies string
	// reject, unless it is nil, is the response through those proxies.
	reject http.HandlerFunc
}

func rejectWith(status int, retryAfter string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		if retryAfter != "" {
			w.Header().Set("Retry-After", retryAfter)
		}
		w.WriteHeader(status)
	}
}

// vendorsLimit is the status with which the vendor names its limit for a site.
const vendorsLimit = http.StatusPaymentRequired

var reasonsToHoldBack = []heldBack{
	{"spent-budget.test", "", nil},
	{"resting.test", "list-1 list-2 list-3", rejectWith(http.StatusForbidden, "")},
	{"paused.test", "list-1 list-2", rejectWith(http.StatusTooManyRequests, "600")},
	{"failing.test", "list-4", func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }},
	{"cooldown.test", "list-5", nil},
	{"blocked-group.test", "pool-1 pool-2", rejectWith(http.StatusForbidden, "")},
	{"vendors-limit.test", "vendor", rejectWith(vendorsLimit, "600")},
	{"max-tier.test", "costly", nil},
	{"platform.test", "list-6", nil}, // Only the other shops of its platform reject that proxy.
}

func respondThrough(proxy string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.Host, "platform.test") {
			w.Header().Set("Powered-By", "Shopify")
		}
		if strings.HasSuffix(r.Host, "-of-platform.test") && proxy == "list-6" {
			rejectWith(http.StatusTooManyRequests, "600")(w, r)
			return
		}

		for _, c := range reasonsToHoldBack {
			if c.host == r.Host && c.reject != nil && slices.Contains(strings.Fields(c.proxies), proxy) {
				c.reject(w, r)
				return
			}
		}
		io.WriteString(w, r.URL.Path)
	}
}

// addMixedFleet returns the names of the proxies.
func (r *gatewayRig) addMixedFleet() []string {
	names := strings.Fields("list-1 list-2 list-3 list-4 list-5 list-6 pool-1 pool-2 vendor costly unpaid")
	for _, name := range names {
		r.addProxy(name, respondThrough(name), func(p *fleet.Proxy) {
			switch kind, _, _ := strings.Cut(name, "-"); kind {
			case "list":
				p.Source = kind
			case "pool":
				p.Pool = kind
			case "vendor":
				limit := proxyspec.ErrorRule{
					Match: site.Match{Status: []int{vendorsLimit}}, Meaning: proxyspec.SiteLimited,
				}
				p.Rotating = &rotating.Spec{MaxAgeSeconds: 600, Errors: []proxyspec.ErrorRule{limit}}
			case "costly":
				p.Tier = 1
			}
		})
	}
	return names
}

func TestViews_AgreeWithTheGatewayAboutUsableExits(t *testing.T) {
	r := newGatewayRig(t)
	all := r.addMixedFleet()
	r.sites.Set(site.NewIndex([]*site.Spec{
		{Namespace: "default", Name: "cheap", Hosts: []string{"max-tier.test"}, BarredTiers: policy.Only(1)},
	}))
	r.budgets.SetBudgets([]*budget.Spec{
		{
			ID: "uid", Namespace: "default", Name: "spent",
			Selector: map[string]string{"name": "unpaid"}, Period: budget.Month, Measure: budget.Bytes,
		},
	})
	if _, notes, code := epx("ban list-5 --target cooldown.test"); code != 0 {
		t.Fatal(notes)
	}
	console, stop := views{T: t}.openConsole()
	defer stop()

	pages := 0
	get := func(host, parameters string) string {
		pages++
		return r.get(fmt.Sprintf("http://%s/%d", host, pages), parameters)
	}
	// Pauses end, so each attempt crawls again before it looks at the views.
	agree := func(c heldBack) error {
		picked := sets.New(get(c.host, ",name=costly"))
		for range 2 * len(all) {
			picked.Insert(get(c.host, ""))
		}
		want := sets.New(all...).Delete("unpaid").Delete(strings.Fields(c.proxies)...)
		if !picked.Delete("").Equal(want) {
			return fmt.Errorf("%s is served through %v", c.host, sets.List(picked))
		}

		top, _, _ := epx("top --site " + c.host)
		doctor, _, _ := epx("doctor http://" + c.host)
		var errs []error
		for _, view := range []struct{ name, text, pattern string }{
			{"epx top", strings.Join(strings.Fields(top), " "), `(\d+ of \d+) proxies can be used`},
			{"epx doctor", doctor, `(\d+ of \d+) available proxies can be used`},
			{"the console's list", withoutMarkup(console("/sites?q=" + c.host)), ` ` + c.host + ` (\d+ of \d+)`},
			{"the console's page", withoutMarkup(console("/sites/" + c.host)), `Usable exits (\d+ of \d+)`},
		} {
			got := regexp.MustCompile(view.pattern).FindStringSubmatch(view.text)
			if got == nil || got[1] != fmt.Sprint(len(want), " of ", len(all)) {
				errs = append(errs, fmt.Errorf("%s is served through %d proxies, but %s says %s",
					c.host, len(want), view.name, view.text))
			}
		}
		return errors.Join(errs...)
	}

	open := slices.Clone(reasonsToHoldBack)
	eventually.Succeeds(t, "the views agree with the gateway", func() error {
		for n := range 4 * len(all) {
			get(fmt.Sprintf("shop%d-of-platform.test", n%4), "")
		}
		var errs []error
		open = slices.DeleteFunc(open, func(c heldBack) bool {
			err := agree(c)
			errs = append(errs, err)
			return err == nil
		})
		return errors.Join(errs...)
	})
}

var markup = regexp.MustCompile(`<[^>]*>`)

func withoutMarkup(page string) string {
	return strings.Join(strings.Fields(markup.ReplaceAllString(page, " ")), " ")
}
