//go:build linux

package console

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/isolated"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// serve starts epx serve --demo in the background, and returns a link to its console.
func (w *world) serve(flags ...string) string {
	w.epx(append([]string{"serve", "--demo", "--detach", "--listen=127.0.0.1:0", "--api-listen=127.0.0.1:0"}, flags...)...)
	w.Cleanup(func() { w.command("down").Run() })
	w.must(json.Unmarshal([]byte(w.epx("env", "-o", "json")), &w.env))
	return linkPattern.FindString(w.epx("console"))
}

// as returns the world of a shell in which the output of epx env --as has been evaluated.
func (w *world) as(principal string) *world {
	other := *w
	other.env, other.environ = nil, slices.Clone(w.environ)
	w.must(json.Unmarshal([]byte(w.epx("env", "--as", principal, "-o", "json")), &other.env))
	for name, value := range other.env {
		other.environ = append(other.environ, name+"="+value)
	}
	return &other
}

func TestConsole_OfServe(t *testing.T) {
	needsChromium(t)
	w := newHost(t)
	b := w.browse(w.serve())

	b.unbanHeldBackExits()
	b.nameTheBudgetThatStopsASite()
	w.showAPrincipalItsOwn()

	b.visit("/sites/127.0.0.1")
	b.awaitText("#requests", "GET")
	b.do(chromedp.EmulateViewport(1000, 400))
	b.awaitValue("scrollTo(0, 1000), scrollY > 200", "true")
	w.epx("down")
	b.awaitText("#offline", "The console has stopped. This is the last data, from ")
	b.awaitValue(`/\d\d:\d\d:\d\d/.test(offline.innerText) && scrollY > 200 && offline.getBoundingClientRect().top >= 0`, "true")

	if link := w.serve(); !strings.HasPrefix(link, b.origin+"/") {
		t.Fatalf("the console has moved from %s to %s", b.origin, link)
	}
	b.awaitText("#offline", "The console has restarted.")
	b.awaitText("#offline", "Run epx console for a new link.")
}

func TestConsole_KeepsAPastedPasswordOutOfTheAddress(t *testing.T) {
	needsChromium(t)
	w := newHost(t)
	b := w.browse(w.serve())
	b.visit("/proxies")
	b.awaitText("#proxies", "All 3")
	address := b.awaitText("#proxies .name .mono", ":")

	b.awaitValue("window.seen = [], navigation.addEventListener('currententrychange', () => seen.push(location.href))", "undefined")
	b.awaitValue(fmt.Sprintf("(field => (field.value = %q, field.dispatchEvent(new Event('input', { bubbles: true }))))(search.q)", address+":user:SECRET"), "true")
	if seen := b.awaitValue("seen + main.innerHTML", "?q="); strings.Contains(seen, "SECRET") {
		t.Fatalf("the password is in %.300s", seen)
	}
	b.awaitText("#proxies", "All 1")
	b.awaitValue("new URL(location).searchParams.get('q')", address)
}

// unbanHeldBackExits crawls the demo's shop until it has rejected every exit.
func (b *browser) unbanHeldBackExits() {
	for page := 0; b.fetch(fmt.Sprint(b.env["ORIGIN"], "/shop/", page), "inspect", "wait=2") != ""; page++ {
	}
	b.visit("/sites/127.0.0.1")
	b.awaitText("#held-back", "Unban")
	b.awaitValue(`/has 0 usable exits. \d exits? \w+ (in cooldown|(a )?last choice)/.test(main.innerText)`, "true")

	b.click("#held-back a[href*='/proxies/']")
	b.awaitText("#summary", "Latency")
	b.awaitText("#held-back", "127.0.0.1")
	b.visit("/proxies")
	b.awaitValue("[...document.querySelectorAll('#proxies td .warn')].map((e) => e.innerText)", "127.0.0.1")

	b.visit("/sites/127.0.0.1")
	b.click("[action$='/unban'] button")
	b.confirm("Unban all exits for 127.0.0.1?")
	b.awaitValue("document.querySelector('#held-back, #cooldowns') === null", "true")
}

func (b *browser) nameTheBudgetThatStopsASite() {
	b.epx("create", "budget", "tiny", "--limit", "1k/day")
	b.Run("spending", func(t *testing.T) {
		crawler := *b.world
		crawler.T = t
		crawler.repeat(50*time.Millisecond, func() { crawler.fetch(b.env["ORIGIN"], "inspect") })
		b.awaitText("#trouble", "failed before a try (the Budget default/tiny is spent; it refills at ")
	})
	b.visit("/costs")
	b.awaitText("#budgets", "a day, counted since")
	b.epx("delete", "budget", "tiny")
}

func (w *world) showAPrincipalItsOwn() {
	w.epx("create", "token", "alice", "--leases")
	alice := w.as("alice")
	alice.awaitOutput("NAME", "get", "proxies")
	for _, holder := range []*world{w, w, alice} {
		api, err := client.New(client.Options{BaseURL: holder.env["EGRESS_API"], Token: holder.env["DISCOVERY_TOKEN"]})
		w.must(err)
		_, err = api.Acquire(w.Context(), client.Request{TTL: time.Hour})
		w.must(err)
	}

	b := w.browse(alice.start("console"))
	if tiles := b.awaitText("#tiles", "1 lease"); strings.Contains(tiles, "connection") {
		w.Errorf("the overview counts the connections of all principals: %s", tiles)
	}

	w.epx("delete", "token", "alice")
	b.awaitText("#down", "Your token is no longer valid.")
	b.awaitText("#status", "Token invalid")
}

// TestConsole_OnAnotherMachine has the installation in a network namespace of its own, behind a cable.
func TestConsole_OnAnotherMachine(t *testing.T) {
	needsChromium(t)
	if !isolated.Inside() {
		isolated.Rerun(t)
		return
	}

	host, laptop := newHost(t), newHost(t)
	const cable = `mkdir -p /run/netns && mount -t tmpfs none /run/netns && ip netns add host &&
		ip link add near type veth peer name far netns host && ip addr add 192.0.2.2/24 dev near && ip link set near up &&
		ip -n host addr add 192.0.2.1/24 dev far && ip -n host link set far up && ip -n host link set lo up`
	if out, err := exec.Command("sh", "-c", cable).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	script := fmt.Sprintf("#!/bin/sh\nexec ip netns exec host '%s' \"$@\"\n", filepath.Join(host.bin, "epx"))
	host.bin = t.TempDir()
	host.must(os.WriteFile(filepath.Join(host.bin, "epx"), []byte(script), 0o700))

	host.serve("--public-host=192.0.2.1")
	host.epx("create", "token", "alice")
	laptop.environ = append(host.as("alice").environ, "HOME="+laptop.dir)
	laptop.awaitOutput("NAME", "get", "proxies")
	host.epx("run", "--as", "alice", "--inspect", "--", "curl", "-s", "--noproxy", "", host.env["ORIGIN"]+"/[1-3]")

	b := laptop.browse(laptop.start("console"))
	b.awaitText("#tiles", "Requests 3")
	b.visit("/sites/127.0.0.1")
	b.awaitText("#requests", "GET /3")
	b.visit("/connect")
	b.awaitText("#snippet", "192.0.2.1:3443")
	b.checkQuiet()
}
