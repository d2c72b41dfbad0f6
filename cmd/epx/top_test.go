//go:build linux

package main

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	clocktesting "k8s.io/utils/clock/testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/server"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/usage"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/ports"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// hostileHost would set the title, reverse the text and begin a new line.
const hostileHost = "a\x1b]0;x\a\u202e\u009b\n.example"

// activityAPI is the operator's API with a clock that stands still, so that the figures do not change.
type activityAPI struct {
	t        *testing.T
	address  string
	clock    *clocktesting.FakeClock
	activity *usage.Activity
	stop     func()
}

// newActivityAPI has a site that bans exits, a hostile one with tunnels, and 40 quiet ones.
func newActivityAPI(t *testing.T) (*activityAPI, *user) {
	clock := clocktesting.NewFakeClock(time.Unix(0, 0))
	a := &activityAPI{t: t, address: ports.Address(t), clock: clock, activity: usage.NewActivity(clock)}
	a.add("shop.example", "own-a", usage.Totals{
		Connections: 300, Bans: 10, Results: usage.Results{OK: 300, Tries: 400, BlockedTries: 100},
	})
	a.add(hostileHost, "own-b", usage.Totals{Connections: 200})

	for i := range 40 {
		a.add(fmt.Sprintf("www.a-site-with-a-long-name-%02d.example", i), "own-b", usage.Totals{
			Connections: 1, Results: usage.Results{OK: 1, Tries: 1},
		})
	}

	clock.Step(9500 * time.Millisecond)
	a.start()
	return a, newUser(t).in(t, "EGRESS_API=http://"+a.address, "DISCOVERY_TOKEN=token")
}

func (a *activityAPI) add(host, proxy string, totals usage.Totals) {
	recent := usage.Recent{
		Totals: totals, LatencyMillis: 120 * totals.Results.OK, Rule: "status 403",
	}
	a.activity.Add(&usage.Traffic{
		Principal: "team", Host: host, Proxy: "default/" + proxy, Group: "default/pool/own", Recent: recent,
		OfProxy: gatewayapi.Tries{Connections: totals.Connections},
	})
}

func (a *activityAPI) start() {
	proxies := fleet.NewStore()
	ledger, err := lease.New(lease.Options{Fleet: proxies, Clock: a.clock})
	if err != nil {
		a.t.Fatal(err)
	}

	api, err := server.New(server.Options{
		Token: "token", Fleet: proxies, Ledger: ledger, Clock: a.clock, Activity: a.activity,
	})
	if err != nil {
		a.t.Fatal(err)
	}

	listener := api.Listener(a.address, nil)
	ctx, cancel := context.WithCancel(a.t.Context())
	ended := make(chan error)
	go func() { ended <- listener.Start(ctx) }()
	a.stop = sync.OnceFunc(func() {
		cancel()
		<-ended
	})

	a.t.Cleanup(a.stop)
	if _, err := listener.Addr(ctx); err != nil {
		a.t.Fatal(err)
	}
}

var colourSequence = regexp.MustCompile(`\x1b\[(\d+;)*(3[0-8]|9[0-7])[;:m]`)

func TestTop_InATerminal(t *testing.T) {
	t.Parallel()
	api, u := newActivityAPI(t)
	term := u.inTerminal(80, 24, "top")
	term.shows(
		`\A42 sites in the last 10s: 54.0 pages/s, 0 failed, 10 bans`,
		`^SITE +PAGES/S FAILED BANNED LIMITED TRIES LATENCY .*QUEUE TIER COST/H`,
		`^shop.example +30.0 +0 +25% +0% +1.33 +120ms .*\n  bans an exit about every 300 pages \(status 403\)`,
		`;x +\.example +\*20.0 `, `^\.\.\S+-00.example `, `\A(.*\n){22}\* counts tunnels.*\nq quit .* exits\z`,
	)
	if text := term.written(); strings.Contains(text, "\x1b]0;x") || strings.ContainsAny(text, "\u202e\u009b") {
		t.Errorf("a host name has reached the terminal: %q", text)
	}
	if !colourSequence.MatchString(term.written()) {
		t.Error("there is no colour")
	}

	term.press("\x1b[F")
	term.shows(`-39.example .*\n\* counts`)
	term.press("\x1b[H\r")
	term.shows(`\A1 exit for shop.example`, `^own-a +30.0 `, `Esc back`)
	term.press("\x1b")
	term.shows(`\A42 sites`)
	term.press("e")
	term.shows(`^own-a .*\nown-b `)
	term.press("p")
	term.shows(`^team +54.0 `)
	term.press("s")

	term.resize(140, 12)
	term.shows(`PACE  QUEUE  TIER  COST/H  VIA$`,
		`^www.a-site-with-a-long-name-00.example .* own$`, `\A(.*\n){11}q quit.*\z`)
	term.resize(3, 2)
	term.shows(`\A42\nsit\z`)
	term.resize(50, 24)
	term.shows(`^SITE +PAGES/S .*BANNED`, `^shop.example +30.0 `)

	api.add("new.example", "own-a", usage.Totals{Connections: 1000})
	term.shows(`^new.example +\*100 `)
	term.press("q")
	term.ends()
}

func TestTop_KeepsTheLastSampleWhileTheOperatorIsAway(t *testing.T) {
	t.Parallel()
	api, u := newActivityAPI(t)
	term := u.in(t, "NO_COLOR=1").inTerminal(80, 24, "top")
	term.shows(`^shop.example `)
	api.stop()
	term.shows(`^! This sample is \d+s old`, `^shop.example +30.0 `)
	term.press("p")
	term.shows(`\AWaiting for the operator`)
	term.press("s")
	term.shows(`^! This sample is \d+s old`, `^shop.example +30.0 `)

	api.add("new.example", "own-a", usage.Totals{Connections: 1000})
	api.start()
	term.shows(`\A43 sites.*\n\nSITE`)
	term.cmd.Process.Signal(syscall.SIGTERM)
	term.ends()
	if found := colourSequence.FindString(term.written()); found != "" {
		t.Errorf("%q is a colour, although NO_COLOR is set", found)
	}
}

func TestTop_PrintsOneSampleWithoutAScreen(t *testing.T) {
	t.Parallel()
	api, u := newActivityAPI(t)
	text := u.epx("top")
	if strings.Count(text, ".example") != 42 || !strings.Contains(text, "about every 300 pages") ||
		strings.ContainsAny(text, "\x1b\a\u202e\u009b") {
		t.Errorf("epx top has printed %q", text)
	}

	var sample client.Activity
	if u.decode(&sample, "top", "--by", "exit", "--site", "https://Shop.example/"); len(sample.Rows) != 1 ||
		sample.Rows[0].Key != "default/own-a" {
		t.Errorf("the site's exits are %+v", sample)
	}

	for want, term := range map[string]*terminal{
		`"windowSeconds": 10`: u.inTerminal(80, 24, "top", "-o", "json"),
		"42 sites":            u.in(t, "TERM=dumb").inTerminal(80, 24, "top"),
	} {
		term.shows(want)
		if err := term.cmd.Wait(); err != nil {
			t.Error(err)
		}
	}

	api.stop()
	u.expect(3, "is not reachable", "top")
}
