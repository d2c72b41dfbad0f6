package compat

import (
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"sigs.k8s.io/yaml"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/controlplane/assets"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/isolated"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/programs"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
	"github.com/egress-proxies/egress-proxies-operator/test/admin"
)

// olderSample was written with conda-forge's etcd 3.4, which epx up never chooses. olderAssets is
// the environment variable that holds the directory of that etcd.
const olderSample, olderAssets = "a33de8e8", "TEST_OLDER_ASSETS"

// buildAndRerun builds the programs while it can still download modules, and runs the test again in
// isolation.
func buildAndRerun(t *testing.T) {
	dir := t.TempDir()
	must(t, programs.Install(t.Context(), dir, "epx", "operator", "egress-proxy", "egress-gateway"))
	admin.NewShell(t).WithKubectl("").Run(`cp "$(command -v kubectl)" "$1/"`, dir)

	ensure := assets.Ensure
	// A sample must be written by the versions that users run.
	if *samples != "" {
		ensure = assets.EnsurePinned
	}
	controlPlane, err := ensure(t.Context(), os.Stderr)
	must(t, err)

	t.Setenv("TEST_PROGRAMS", dir)
	t.Setenv("KUBEBUILDER_ASSETS", controlPlane)
	isolated.Rerun(t)
}

// observe returns what a user sees of a running epx up. up is the output of that command.
func observe(sh admin.Shell, up string) admin.Fields {
	sh.T.Helper()
	f := outputOf(sh, "env", "console", "ca", "get pools", "get sites", "get budgets", "get tokens")
	f.Add("epx up: ", decodeJSON[any](sh.T, up))
	maps.Copy(f, sh.Get("proxypools,proxies,sites,budgets,secrets"))

	// The password shows that a principal has kept its token.
	for name := range strings.FieldsSeq(sh.Run(`epx get tokens | awk 'NR > 1 { print $1 }'`)) {
		f["epx url --as "+name] = sh.Run(`epx url --as "$1"`, name)
	}
	// Leases end within a day, so only the epoch shows that leases.db was opened.
	// TestFileStore_OpensWhole checks the entries of such a file.
	f["epoch"] = sh.Run(`eval "$(epx env)"
		curl -fsS --noproxy '*' -H "Authorization: Bearer $DISCOVERY_TOKEN" --json '{"selector": {"name": "pooled"}, "waitSeconds": 30}' "$EGRESS_API/v1/leases" |
			jq -er .epoch`)
	// The processes of the instances are gone, as after a reboot, so the operator replaces them and
	// reports that.
	maps.DeleteFunc(f, func(path string, _ any) bool { return strings.Contains(path, ".status.") })
	return f
}

func TestDataDirectory_OpensWhole(t *testing.T) {
	tier.Full(t, "starts an API server of its own")
	skipUnderRace(t)
	if !isolated.Inside() {
		older, err := assets.EnsureOlder(t.Context(), os.Stderr)
		if err != nil {
			t.Log(err)
		}
		t.Setenv(olderAssets, older)
		buildAndRerun(t)
		return
	}

	eachRelease(t, "epx-data.tar.gz", func(t *testing.T, r release) {
		if filepath.Base(string(r)) == olderSample {
			if os.Getenv(olderAssets) == "" {
				t.Skip("this sample needs conda-forge's etcd")
			}
			t.Setenv("KUBEBUILDER_ASSETS", os.Getenv(olderAssets))
		}

		sh := newStandalone(t)
		sh.In(".").Run(`tar -xzf "$1" -C `+dataDir, r.file("epx-data.tar.gz"))
		before := decodeJSON[admin.Fields](t, read(t, dataDir+"/observed.json"))

		after := observe(sh, sh.Run("epx up --detach -o json"))
		before.KeptIn(t, after)

		// The Site kind can be newer than the data directory.
		sh.Run("epx create site added.example --timeout 2m")
		selectors := sh.Run(`kubectl get proxypools -o jsonpath='{range .items[*]}--pool={.metadata.name}{"\n"}{end}'
				kubectl get proxies -o jsonpath='{range .items[?(@.spec.attributes.source)]}--attr=source={.spec.attributes.source}{"\n"}{end}' | sort -u`)
		for selector := range strings.FieldsSeq(selectors) {
			eventually.Within(2*time.Minute).True(t, "a request through "+selector, func() bool {
				return sh.Run(`epx doctor "$1" >/dev/null && echo works || true`, selector) == "works"
			})
		}

		// observe has compared the CA, so this shows that its key still signs.
		sh.Run(fetchInspected)
		checkSavedImports(sh)
	})
}

// checkSavedImports deletes the Proxies of each saved import, and waits until epx up has imported
// them again with the same settings.
func checkSavedImports(sh admin.Shell) {
	files, err := filepath.Glob(dataDir + "/imports/*.json")
	must(sh.T, err)
	const specs = `kubectl get proxies -l "$1" -o jsonpath='{.items[*].spec}'`
	for _, file := range files {
		selector := "crawl.example.com/source=" + sh.Run(`jq -r .source "$1"`, file)
		before := sh.Run(specs, selector)
		sh.Run(`kubectl delete proxies -l "$1" --timeout=2m`, selector)
		eventually.Within(2*time.Minute).True(sh.T, "the import of "+file, func() bool { return sh.Run(specs, selector) == before })
	}
}

func TestDataDirectory_WriteSample(t *testing.T) {
	if *samples == "" {
		t.Skip("runs at a release, with -samples")
	}
	if !isolated.Inside() {
		buildAndRerun(t)
		return
	}

	sh := newStandalone(t)
	up := sh.Run("epx up --demo --detach --save --metrics-listen 127.0.0.1:9090 --operator-arg=--cooldown-window=30m -o json")
	sh.Run("epx create pool first --replicas 2 --attr name=pooled --rotate-after-bans 3")
	sh.Run("epx create pool secure --tls --price-per-hour 0.006")
	sh.Run(`eval "$(epx env)"
		echo demo:demo-password | epx create vendor rotating --preset oxylabs --endpoint "$ROTATING_VENDOR" --credentials-file - \
			--probe-url "$ORIGIN/" --price-per-gb 4 --budget 20/day
		echo demo:demo-password | epx create vendor unblocker --preset oxylabs --endpoint "$ROTATING_VENDOR" --credentials-file - \
			--probe-url "$ORIGIN/" --price-per-request 0.0015 --header 'Vendor-Geolocation: DE' \
			--account-limited 429 --site-limited 503 --free-errors --response-timeout 3m
		kubectl annotate proxy unblocker crawl.example.com/tolerate-outage=true
		epx create token agent --allow-host shop.example --deny-host ads.shop.example --attr name=pooled --observer
		epx create token team --namespace default --leases
		epx create token alice
		epx create budget team --principal default --pool secure --limit 50G/month
		epx create site shop.example --banned-text captcha --banned-header X-Block:yes --rate-limited-status 503 --forbidden-path /account/ \
			--control-path / --cooldown 30m --max-tier 1 --max-tries 3 --rate 20/s --rate-per-exit 30/m
		epx create site shop.shadowed --host shop.example --passthrough
		epx create site news.example --mirror --insecure-skip-verify --refuse image,font --robots examplebot --repeat-posts /graphql
		kubectl patch site news.example --type=merge -p '{"spec": {"rules": [{"match": {"status": [999]}, "result": "banned"}]}}'
		epx create site blog.example --expect Price --expect-path /item/ --streaming --no-learning
		epx create site platform --hosts-with-header Server:platform
		epx create site unapplied --host co.uk --insecure-skip-verify --no-wait
		kubectl wait --for=condition=Applied=False site unapplied --timeout=2m
		kubectl patch proxy rotating --type=merge -p "$(jq -Rs '{spec: {endpoint: {siteCA: .}}}' "$HTTPS_ORIGIN_CA")"
		epx doctor --attr source=rotating "$ORIGIN/"`)

	sh.Run(`cp `+dataDir+`/keys/tokens.yaml "$1/epx-tokens.yaml"`, *samples)
	writeImport(sh)
	sh.Run(`kubectl wait --for=condition=Ready proxy --all --timeout=2m; epx ban "$(kubectl get proxy -o jsonpath='{.items[0].metadata.name}')" --target shop.example`)
	writeObjects(sh)
	writeJSON(t, dataDir+"/observed.json", observe(sh, up))
	// The logs are left out, because they name paths of this host.
	sh.Run(`epx down && tar -cS -C `+dataDir+` --exclude=./logs . | gzip -9 >"$1/epx-data.tar.gz"`, *samples)
}

// writeObjects writes the samples of objects.
func writeObjects(sh admin.Shell) {
	sh.Run("kubectl wait --for=jsonpath={.status.spentBytes} budget rotating --timeout=2m")
	for _, kind := range []string{"proxies", "proxypools", "sites", "budgets"} {
		var list struct{ Items []any }
		must(sh.T, json.Unmarshal([]byte(sh.Run(`kubectl get "$1" -o json`, kind)), &list))
		text, err := yaml.Marshal(list.Items)
		must(sh.T, err)
		must(sh.T, os.WriteFile(filepath.Join(*samples, kind+".yaml"), text, 0o644))
	}
}

// writeImport imports the demo's list, makes epx up repeat that, and writes the samples of both.
func writeImport(sh admin.Shell) {
	site := decodeJSON[object](sh.T, sh.Run("epx env -o json"))["ORIGIN"].(string)
	list := sh.Run(`curl -fsS --noproxy '*' "$1/vendor.txt"`, site)
	arguments := []string{
		"-", "--source=acme", "--attr=country=de", "--max-concurrent-leases=4", "--probe-url=" + site + "/", "--probe-interval=5s", "--observe-exit",
		"--price-per-request=0.0015",
	}
	summary := decodeJSON[object](sh.T, sh.Run(`epx import -o json "${@:2}" <<<"$1"`, append([]string{list}, arguments...)...))
	items := func(kind string) any {
		return decodeJSON[object](sh.T, sh.Run(`kubectl get "$1" -l crawl.example.com/source=acme -o json`, kind))["items"]
	}
	writeSample(sh.T, "imported.json", map[string]any{
		"arguments": arguments, "list": list, "summary": summary, "proxies": items("proxies"), "secrets": items("secrets"),
	})
	// The same import from the list's URL changes no object.
	sh.In(dataDir).Run(`echo customer:sample-password >login.txt
		EGRESS_LIST_AUTHORIZATION='Token sample' epx import "$1/vendor.txt" --refresh=5s --skip-invalid --credentials-file=login.txt "${@:2}"`,
		append([]string{site}, arguments[1:]...)...)
	sh.In(dataDir).Run(`cp imports/default.acme.json "$1/saved-import.json"`, *samples)
}
