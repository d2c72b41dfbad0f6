package cli

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// drawnHost is the site of the drawn states.
const drawnHost = "www.shop.test"

// drawnState is a gateway that has crawled a site which treats each exit in another way.
type drawnState struct {
	*gatewayRig
	// names are those of the proxies, of which the last is in tier 1.
	names []string
	pages int

	mu sync.Mutex
	// firstExit has, by URL, the proxy of its first try.
	firstExit map[string]string
}

func drawState(t *testing.T, random *rand.Rand) *drawnState {
	s := &drawnState{names: strings.Fields("p0 p1 p2 p3 p4 p5 costly"), firstExit: map[string]string{}}
	r, stopped := newStoppedGatewayRig(t)
	s.gatewayRig = r
	if random.IntN(2) == 0 {
		r.sites.Set(site.NewIndex([]*site.Spec{
			{Namespace: "default", Name: "cheap", Hosts: []string{drawnHost}, BarredTiers: policy.Only(1)},
		}))
	}

	var budgets []*budget.Spec
	for _, name := range s.names {
		s.drawProxy(name, random)
		switch selector := map[string]string{"name": name}; random.IntN(16) {
		case 0:
			budgets = append(budgets, spentBudget(name, selector))
		case 1:
			budgets = append(budgets, spentBudget(name, selector, "default"))
		case 2:
			budgets = append(budgets, spentBudget(name, selector, "alice"))
		}
	}
	r.budgets.SetBudgets(budgets)

	r.stopGateway() // Only a new gateway gets the memory at once.
	r.startGateway()
	r.settle()
	for range 1 + random.IntN(20) {
		s.request("")
	}
	for range random.IntN(3) {
		stopped.Step(time.Duration(random.IntN(100_000)) * time.Millisecond)
		r.settle()
	}
	r.settle()
	return s
}

func (s *drawnState) drawProxy(name string, random *rand.Rand) {
	serve := func(http.ResponseWriter, *http.Request) {}
	respond := []http.HandlerFunc{
		serve, serve, serve, serve, rejectWith(http.StatusForbidden, ""), rejectWith(http.StatusTooManyRequests, "600"),
		func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) },
	}[random.IntN(7)]
	s.addProxy(name, func(w http.ResponseWriter, req *http.Request) {
		s.mu.Lock()
		s.firstExit[req.URL.String()] = cmp.Or(s.firstExit[req.URL.String()], name)
		s.mu.Unlock()
		respond(w, req)
	}, func(p *fleet.Proxy) {
		if p.Source = "list"; name == "costly" {
			p.Source, p.Tier = "dear", 1
		}
	})

	key := s.fleet.Get(types.NamespacedName{Namespace: "default", Name: name}).LeaseKey()
	switch n := random.IntN(16); n {
	case 0, 1, 2:
		ban := lease.Report{Principal: "default", Result: lease.ResultBanned, Target: []string{drawnHost, "shop.test", ""}[n]}
		s.must(s.ledger.ReportProxy(s.Context(), key, ban))
	case 3, 4:
		s.memory.Treat(&gatewayapi.Treatment{
			Namespace: "default", Site: s.sites.Index().Find("default", drawnHost).Key, Principal: "default",
			Host: drawnHost, Name: "default/" + name, ID: key.ID(), Refused: true,
		}, time.Now())
	}
}

// request asks for a new URL, and returns the proxy of its first try, if any.
func (s *drawnState) request(parameters string) string {
	s.pages++
	page := fmt.Sprintf("http://%s/?page=%d", drawnHost, s.pages)
	s.get(page, parameters)
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.firstExit[page]
}

// apiView is what the API says of the site.
type apiView struct {
	// byProxy has the standing that decides, by the proxy's name. It lacks the open proxies.
	byProxy map[string]client.ProxyStanding
	// afterBlocks has "proxy target standing" for each cooldown and last choice, sorted.
	afterBlocks []string
	counts      client.SiteStanding
}

func (s *drawnState) readAPI() (view apiView) {
	var all client.Standings
	eventually.True(s, "the gateway responds", func() bool {
		all, _ = s.api.Standings(s.Context(), client.StandingsQuery{Site: drawnHost})
		return len(all.Sites) == 2 && !all.Sites[1].Unchecked
	})
	for cd, err := range s.api.Cooldowns(s.Context(), client.CooldownOptions{Target: drawnHost}) {
		s.must(err)
		all.Proxies = append(all.Proxies,
			client.ProxyStanding{Proxy: "default/" + cd.Name, Target: cd.Target, Standing: client.StandingCooldown})
	}

	view = apiView{byProxy: map[string]client.ProxyStanding{}, counts: all.Sites[1]}
	severity := func(p client.ProxyStanding) int { return gatewayapi.Access(p.Standing).Severity() }
	for _, p := range all.Proxies {
		name := strings.TrimPrefix(p.Proxy, "default/")
		if holds := p.Principals == nil || slices.Contains(p.Principals, "default"); holds && severity(p) > severity(view.byProxy[name]) {
			view.byProxy[name] = p
		}
		if p.Standing != client.StandingExcluded {
			view.afterBlocks = append(view.afterBlocks, p.Proxy+" "+p.Target+" "+p.Standing)
		}
	}
	slices.Sort(view.afterBlocks)
	return view
}

var consoleStanding = regexp.MustCompile(`(?s)<tr id="(held|cooldown):([^:"]*):([^:"]*)[^>]*>.*?class="badge \w+">([^<]*)`)

// compareViews returns an error for each view that differs from the API.
func (s *drawnState) compareViews(console func(path string) string) error {
	api := s.readAPI()
	var errs []error
	want := func(view string, got, want any) {
		if fmt.Sprint(got) != fmt.Sprint(want) {
			errs = append(errs, fmt.Errorf("%s has %v, want %v", view, got, want))
		}
	}
	inJSON := func(command string, result any) {
		out, _, _ := epx(command + " -o json")
		errs = append(errs, json.Unmarshal([]byte(out), result))
	}
	lines := func(all []client.ProxyStanding) (lines []string) {
		for _, p := range all {
			if p.Standing != client.StandingExcluded {
				lines = append(lines, p.Proxy+" "+p.Target+" "+p.Standing)
			}
		}
		return slices.Sorted(slices.Values(lines))
	}

	counts := map[string]int{}
	for _, p := range api.byProxy {
		counts[p.Standing]++
	}
	want("the API's count", api.counts, client.SiteStanding{
		Target: drawnHost, Exits: len(s.names), Usable: len(s.names) - len(api.byProxy), LastChoices: counts[client.StandingLastChoice],
		InCooldown: counts[client.StandingCooldown], Excluded: counts[client.StandingExcluded],
	})

	for _, command := range []string{"get cooldowns", "get cooldowns --target " + drawnHost} {
		var listed []client.ProxyStanding
		inJSON(command, &listed)
		want("epx "+command, lines(listed), api.afterBlocks)
	}

	var status struct {
		Cooldowns, LastChoices int
		Exits                  client.Standings
	}
	inJSON("status", &status)
	want("the counts of epx status", status.Cooldowns+status.LastChoices, len(api.afterBlocks))
	for _, line := range lines(status.Exits.Proxies) {
		want("epx status", line, api.afterBlocks[max(slices.Index(api.afterBlocks, line), 0)])
	}
	usable := len(s.names)
	for _, site := range status.Exits.Sites {
		usable = min(usable, site.Usable)
	}
	want("the usable exits of epx status", usable, api.counts.Usable)

	for _, path := range []string{"/sites", "/sites/" + drawnHost} {
		page := console(path)
		var shown []client.ProxyStanding
		for _, m := range consoleStanding.FindAllStringSubmatch(page, -1) {
			p := client.ProxyStanding{Proxy: m[2], Target: m[3], Standing: client.StandingCooldown}
			if m[4] == "Last choice" {
				p.Standing = client.StandingLastChoice
			}
			shown = append(shown, p)
		}
		want("the console's "+path, lines(shown), api.afterBlocks)
	}
	want("the console's count", regexp.MustCompile(`Usable exits \d+`).FindString(withoutMarkup(console("/sites/"+drawnHost))),
		fmt.Sprint("Usable exits ", api.counts.Usable))
	return errors.Join(errs...)
}

// comparePicker sends requests, and fails if their exits contradict the API. A request can change the
// standings, so it judges only an exit that has the same standing before and after.
func (s *drawnState) comparePicker() {
	probe := func(parameters string) (picked string, steady map[string]client.ProxyStanding) {
		before := s.readAPI().byProxy
		picked = s.request(parameters)
		after := s.readAPI().byProxy
		steady = map[string]client.ProxyStanding{}
		for _, name := range s.names {
			if before[name].Cause == after[name].Cause && before[name].Standing == after[name].Standing {
				steady[name] = before[name]
			}
		}
		return picked, steady
	}

	for range s.names {
		picked, steady := probe("")
		if steady[picked].Cause == string(gatewayapi.SkipsUntested) { // The request was its test.
			continue
		}
		for name, other := range steady {
			if name != "costly" && other.Standing == "" && (picked == "" || steady[picked].Standing != "") {
				s.Errorf("the gateway has picked %q, which is %+v, although %s is open", picked, steady[picked], name)
			}
		}
	}

	for _, name := range s.names {
		picked, steady := probe(",name=" + name)
		p, isSteady := steady[name]
		isUsable := p.Standing == "" || p.Standing == client.StandingLastChoice
		// A site that refuses every exit of a request still gets a few requests, which test that.
		if isSteady && p.Cause != string(gatewayapi.SkipsRefused) && isUsable != (picked == name) {
			s.Errorf("%s is %+v, and a request for it alone has got %q", name, p, picked)
		}
	}
}

func TestStanding_ThePickerAndEveryViewAgreeOnEachExit(t *testing.T) {
	states := uint64(8)
	if os.Getenv("TEST_ALL") != "" {
		states = 100
	}
	for seed := range states {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			s := drawState(t, rand.New(rand.NewPCG(seed, 0)))
			t.Log(s.readAPI().afterBlocks)
			console, stop := views{T: t}.openConsole()
			defer stop()
			eventually.Succeeds(t, "the views agree", func() error { return s.compareViews(console) })
			s.comparePicker()
		})
	}
}
