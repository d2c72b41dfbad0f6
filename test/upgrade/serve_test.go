package upgrade

import (
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/isolated"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/ports"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

// startServe starts epx serve with saved flags and two files in the shell's directory, and crawls
// until the log of events names the site. It returns what epx serve has printed.
func startServe(sh shell, flags ...string) string {
	sh.run(`epx create site shop.example --banned-text captcha --rate 20/s --dry-run >site.yaml
		epx create budget team --principal default --limit 50G/month --dry-run >budget.yaml`)
	started := sh.run(`epx serve --demo --detach --save -f site.yaml -f budget.yaml --max-concurrent-leases 50 --refresh 1h --public-host localhost -o json "$@"`, flags...)
	sh.run("epx create token agent --allow-host shop.example --observer; epx create token unmetered")
	eventually.Within(2*time.Minute).True(sh.t, "an event about the site", func() bool {
		sh.run(`eval "$(epx env)"; epx run --inspect -- curl -fsS --noproxy '' "$HTTPS_ORIGIN/search/[1-40]"`)
		return strings.Contains(sh.run("epx logs events"), "429")
	})
	return started
}

// outputOf returns the fields that these commands of epx print.
func outputOf(sh shell, commands ...string) fields {
	f := fields{}
	for _, command := range commands {
		var value any
		must(sh.t, json.Unmarshal([]byte(sh.run("epx "+command+" -o json")), &value))
		f.add("epx "+command+": ", value)
	}
	return f
}

// observeServe returns what a user sees of a running epx serve, except everything that expires.
// started is the output of that command.
func observeServe(sh shell, started string) fields {
	f := outputOf(sh, "env", "env --as agent", "url --as agent", "ca", "get sites", "get budgets", "get tokens")
	var value any
	must(sh.t, json.Unmarshal([]byte(started), &value))
	f.add("epx serve: ", value)

	f["proxies"] = sh.run(`epx get proxies -o json | jq -c 'map([.name, .maxConcurrentLeases])'`)
	f["tiers and prices"] = sh.run(`epx get proxies -o json | jq -c 'map([.tier, .price])'`)
	f["first events"] = sh.run(`epx logs events | sed -n 1,2p`)
	// The epoch shows that leases.db was opened. A principal with a Budget gets no lease.
	f["epoch"] = sh.run(`eval "$(epx env --as unmetered | grep DISCOVERY_TOKEN; epx env | grep EGRESS_API)"
		curl -fsS --noproxy '*' -H "Authorization: Bearer $DISCOVERY_TOKEN" --json '{}' "$EGRESS_API/v1/leases" | jq -er .epoch`)
	maps.DeleteFunc(f, func(path string, _ any) bool { return strings.Contains(path, ".status.") })
	return f
}

// restartServe gives no flags, so the files, the limit on leases and the public host must come from
// the saved flags.
const restartServe = "epx serve --detach -o json"

// fetchInspected shows that the key of the CA still signs.
const fetchInspected = `eval "$(epx env)"; epx run --inspect -- curl -fsS --noproxy '' "$HTTPS_ORIGIN/shop/1"`

func TestServe_KeepsItsStateThroughAnUpgrade(t *testing.T) {
	tier.Full(t, "builds a release")
	eachReleaseSince(t, "dc8f7f57", upgradeServe) // the first release with epx serve
}

// installEpx returns a shell in a directory that has the release in bin/epx and the working tree's
// program in new/epx.
func installEpx(t *testing.T, release string) shell {
	dir := t.TempDir()
	sh := newShell(t)
	sh.run(`test/upgrade/build "$2" "$1" epx; go build -o "$1/new/" ./cmd/epx`, dir, release)
	sh = sh.in(dir).with(dir+"/bin", "EPX_DATA_DIR="+dir+"/data", "XDG_CACHE_HOME="+dir, "EGRESS_API=", "DISCOVERY_TOKEN=")
	t.Cleanup(func() { sh.run("epx down --destroy") })
	return sh
}

// upgradeServe also checks what would expire in a stored sample: sessions, cooldowns, usage and
// spending.
func upgradeServe(t *testing.T, release string) {
	sh := installEpx(t, release)
	startServe(sh, "--listen", ports.Address(t), "--api-listen", ports.Address(t), "--tls-listen", ports.Address(t), "--api-tls-listen", ports.Address(t))
	const exitsOfSessions = `eval "$(epx env)"; for id; do epx run --session "$id" -- curl -fsS --noproxy '' -w ' ' "$ORIGIN/"; done`
	exits := strings.Fields(sh.run(exitsOfSessions, "a", "b", "c"))
	sh.run(`epx ban "$(epx get proxies -o json | jq -r '.[0].name')" --target shop.example`)

	restart := func() fields {
		f := observeServe(sh, sh.run(restartServe))
		f["cooldowns"] = sh.run(`epx get cooldowns --target shop.example -o json | jq -er '.[0].until'`)
		f["pages"] = sh.run(`epx usage -o json | jq -e '.total.pages | select(. > 0)'`)
		f["spending"] = sh.run(`epx get budgets -o json | jq -e '.[0].status.spentBytes | select(. > 0)'`)
		return f
	}

	// The release restarts first, so that its figures include the gateway's last report.
	sh.run("epx down")
	before := restart()
	sh.run("epx down && mv new/epx bin/epx")
	before.keptIn(t, restart())

	// The order is reversed, because new sessions could get the same exits in the same order.
	got := strings.Fields(sh.run(exitsOfSessions, "c", "b", "a"))
	slices.Reverse(got)
	if !slices.Equal(got, exits) {
		t.Errorf("the sessions have moved from %v to %v", exits, got)
	}
	sh.run(fetchInspected)
}

func TestServe_StartsFromTheLastGoodListOfARelease(t *testing.T) {
	tier.Full(t, "builds a release")
	// This is the first release that keeps the last good list.
	eachReleaseSince(t, "a33de8e8", upgradeWhileTheListIsDown)
}

func upgradeWhileTheListIsDown(t *testing.T, release string) {
	var down atomic.Bool
	// The vendor is also the only proxy of its list, and responds to the probes itself.
	vendor := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/list" && down.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		_, _ = io.WriteString(w, r.Host+":customer:password\n")
	}))
	t.Cleanup(vendor.Close)

	sh := installEpx(t, release)
	sh.run(`epx serve --detach --save --proxies "$1/list" --probe-url "$1/" --listen "$2" --api-listen "$3"`, vendor.URL, ports.Address(t), ports.Address(t))
	const names = `epx get proxies -o json | jq -er '.[].name'`
	before := sh.run(names)

	sh.run("epx down && mv new/epx bin/epx")
	down.Store(true)
	sh.run(restartServe)

	if after := sh.run(names); after != before {
		t.Errorf("the proxies were %q and are now %q", before, after)
	}
}

// buildEpxAndRerun is buildAndRerun for a test that needs no control plane.
func buildEpxAndRerun(t *testing.T) {
	programs := t.TempDir()
	newShell(t).run(`go build -ldflags='-s -w' -o "$1/" ./cmd/epx`, programs)
	t.Setenv("TEST_PROGRAMS", programs)
	isolated.Rerun(t)
}

func TestServeDirectory_OpensWhole(t *testing.T) {
	tier.Full(t, "builds epx")
	if !isolated.Inside() {
		buildEpxAndRerun(t)
		return
	}

	archives, err := filepath.Glob("../compat/testdata/stored/*/serve-data.tar.gz")
	if err != nil || len(archives) == 0 {
		t.Fatalf("there is no sample: %v", err)
	}
	for _, archive := range archives {
		t.Run(filepath.Base(filepath.Dir(archive)), func(t *testing.T) {
			sh := newStandalone(t)
			sh.in(".").run(`tar -xzf "$1" -C /srv`, archive)
			var before fields
			must(t, json.Unmarshal([]byte(sh.run("cat /srv/observed.json")), &before))
			before.keptIn(t, observeServe(sh, sh.run(restartServe)))
			sh.run(fetchInspected)
		})
	}
}

func TestServeDirectory_WriteSample(t *testing.T) {
	if *samples == "" {
		t.Skip("runs at a release, with -samples")
	}
	if !isolated.Inside() {
		buildEpxAndRerun(t)
		return
	}

	sh := newStandalone(t).in("/srv")
	startServe(sh, "--tier=1", "--price-per-gb=4", "--price-per-hour=0.006", "--skip-invalid", "--gateway-arg=--max-connections=500")
	sh.run(`epx create site news.example --expect 'class="price"' --rate 5/s --max-tier 1 --cooldown 30m
		epx create budget agent --principal agent --attr source=list --limit 5/day`)

	// Learning is turned off only now, because the event about the site depends on it.
	sh.run("epx down")
	writeJSON(t, "/srv/observed.json", observeServe(sh, sh.run(restartServe+" --save --no-learning")))

	// The logs of the programs are left out, because they name paths of this host.
	sh.run(`epx down
		find epx/logs -type f ! -name events.log -delete
		cp -r epx/flags.json epx/logs/events.log epx/manifests epx/loaded.json "$1/"
		tar -cS epx site.yaml budget.yaml observed.json | gzip -9 >"$1/serve-data.tar.gz"`, *samples)
}
