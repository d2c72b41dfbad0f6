package compat

import (
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/isolated"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/programs"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
	"github.com/egress-proxies/egress-proxies-operator/test/admin"
)

// startServe starts epx serve with saved flags and two files in the shell's directory, and crawls
// until the log of events names the site. It returns what epx serve has printed.
func startServe(sh admin.Shell, flags ...string) string {
	sh.Run(`epx create site shop.example --banned-text captcha --rate 20/s --dry-run >site.yaml
		epx create budget team --principal default --limit 50G/month --dry-run >budget.yaml`)
	started := sh.Run(`epx serve --demo --detach --save -f site.yaml -f budget.yaml --max-concurrent-leases 50 --refresh 1h --public-host localhost -o json "$@"`, flags...)
	sh.Run("epx create token agent --allow-host shop.example --observer; epx create token unmetered --leases")
	eventually.Within(2*time.Minute).True(sh.T, "an event about the site", func() bool {
		sh.Run(`eval "$(epx env)"; epx run --inspect -- curl -fsS --noproxy '' "$HTTPS_ORIGIN/search/[1-40]"`)
		return strings.Contains(sh.Run("epx logs events"), "429")
	})
	return started
}

// observeServe returns what a user sees of a running epx serve, except everything that expires.
// started is the output of that command.
func observeServe(sh admin.Shell, started string) admin.Fields {
	f := outputOf(sh, "env", "env --as agent", "url --as agent", "ca", "get sites", "get budgets", "get tokens")
	f.Add("epx serve: ", decodeJSON[any](sh.T, started))

	f["proxies"] = sh.Run(`epx get proxies -o json | jq -c 'map([.name, .maxConcurrentLeases])'`)
	f["tiers and prices"] = sh.Run(`epx get proxies -o json | jq -c 'map([.tier, .price])'`)
	f["first events"] = sh.Run(`epx logs events | sed -n 1,2p`)
	// The epoch shows that leases.db was opened. A principal with a Budget gets no lease.
	f["epoch"] = sh.Run(`eval "$(epx env --as unmetered | grep DISCOVERY_TOKEN; epx env | grep EGRESS_API)"
		curl -fsS --noproxy '*' -H "Authorization: Bearer $DISCOVERY_TOKEN" --json '{}' "$EGRESS_API/v1/leases" | jq -er .epoch`)
	maps.DeleteFunc(f, func(path string, _ any) bool { return strings.Contains(path, ".status.") })
	return f
}

// restartServe gives no flags, so the files, the limit on leases and the public host must come from
// the saved flags.
const restartServe = "epx serve --detach -o json"

// buildEpxAndRerun is buildAndRerun for a test that needs no control plane.
func buildEpxAndRerun(t *testing.T) {
	dir := t.TempDir()
	must(t, programs.Install(t.Context(), dir, "epx"))
	t.Setenv("TEST_PROGRAMS", dir)
	isolated.Rerun(t)
}

func TestServeDirectory_OpensWhole(t *testing.T) {
	tier.Full(t, "builds epx")
	skipUnderRace(t)
	if !isolated.Inside() {
		buildEpxAndRerun(t)
		return
	}

	eachRelease(t, "serve-data.tar.gz", func(t *testing.T, r release) {
		sh := newStandalone(t)
		sh.In(".").Run(`tar -xzf "$1" -C /srv`, r.file("serve-data.tar.gz"))
		before := decodeJSON[admin.Fields](t, read(t, "/srv/observed.json"))
		before.KeptIn(t, observeServe(sh, sh.Run(restartServe)))
		sh.Run(fetchInspected)
	})
}

func TestServeDirectory_WriteSample(t *testing.T) {
	if *samples == "" {
		t.Skip("runs at a release, with -samples")
	}
	if !isolated.Inside() {
		buildEpxAndRerun(t)
		return
	}

	sh := newStandalone(t).In("/srv")
	startServe(sh, "--tier=1", "--price-per-gb=4", "--price-per-hour=0.006", "--skip-invalid", "--gateway-arg=--max-connections=500")
	sh.Run(`epx create site news.example --expect 'class="price"' --rate 5/s --max-tier 1 --cooldown 30m
		epx create budget agent --principal agent --attr source=list --limit 5/day`)

	// Learning is turned off only now, because the event about the site depends on it.
	sh.Run("epx down")
	writeJSON(t, "/srv/observed.json", observeServe(sh, sh.Run(restartServe+" --save --no-learning")))

	// The logs of the programs are left out, because they name paths of this host.
	sh.Run(`epx down
		find epx/logs -type f ! -name events.log -delete
		cp -r epx/flags.json epx/logs/events.log epx/manifests epx/loaded.json "$1/"
		tar -cS epx site.yaml budget.yaml observed.json | gzip -9 >"$1/serve-data.tar.gz"`, *samples)
}
