package upgrade

import (
	"crypto/rand"
	"encoding/json"
	"flag"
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
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

var samples = flag.String("samples", "", "write a sample of the data directory of epx to this directory")

// A data directory must be restored to the same path and keeps its ports, so these tests run in
// their own Linux namespaces.
const (
	dataDir = "/srv/epx"
	// olderSample was written with conda-forge's etcd 3.4, which epx up never chooses. olderAssets
	// is the environment variable that holds the directory of that etcd.
	olderSample, olderAssets = "a33de8e8", "TEST_OLDER_ASSETS"
	// newDisk hides the host's /srv, and keeps the host's name out of a sample.
	newDisk = `mount -t tmpfs none /srv && hostname sample && mkdir -m 700 ` + dataDir + ` && cp -r "$TEST_PROGRAMS" /srv/bin`
)

// buildAndRerun builds the programs while it can still download modules, and runs the test again in
// isolation.
func buildAndRerun(t *testing.T) {
	programs := t.TempDir()
	sh := newShell(t).withKubectl("")
	sh.run(`go build -ldflags='-s -w' -o "$1/" ./cmd/... && cp "$(command -v kubectl)" "$1/"`, programs)

	ensure := assets.Ensure
	// A sample must be written by the versions that users run.
	if *samples != "" {
		ensure = assets.EnsurePinned
	}
	controlPlane, err := ensure(t.Context(), os.Stderr)
	must(t, err)

	t.Setenv("TEST_PROGRAMS", programs)
	t.Setenv("KUBEBUILDER_ASSETS", controlPlane)
	isolated.Rerun(t)
}

// newStandalone returns a shell in which epx and kubectl use an empty data directory.
func newStandalone(t *testing.T) shell {
	if !isolated.Inside() {
		t.Fatal("this would hide the host's /srv")
	}
	sh := newShell(t).with("/srv/bin", "EPX_DATA_DIR="+dataDir, "KUBECONFIG="+dataDir+"/kubeconfig", "KUBECACHEDIR=/srv/cache", "XDG_CACHE_HOME=/srv/cache",
		"EGRESS_API=", "DISCOVERY_TOKEN=")
	sh.run(newDisk)
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(sh.run("tail -n 30 " + dataDir + "/logs/operator.log || true"))
		}
		sh.run("epx down --destroy --timeout 2m")
	})
	return sh
}

// observe returns what a user sees of a running epx up. up is the output of that command.
func observe(sh shell, up string) fields {
	sh.t.Helper()
	f := read(sh, "proxypools,proxies,sites,budgets,secrets")
	outputs := map[string]string{"up": up}
	for _, command := range []string{"env", "console", "ca", "get pools", "get sites", "get budgets", "get tokens"} {
		outputs[command] = sh.run("epx " + command + " -o json")
	}

	for command, text := range outputs {
		var value any
		must(sh.t, json.Unmarshal([]byte(text), &value))
		f.add("epx "+command+": ", value)
	}
	// The password shows that a principal has kept its token.
	for name := range strings.FieldsSeq(sh.run(`epx get tokens | awk 'NR > 1 { print $1 }'`)) {
		f["epx url --as "+name] = sh.run(`epx url --as "$1"`, name)
	}
	// Leases end within a day, so only the epoch shows that leases.db was opened. test/compat
	// checks the entries of such a file.
	f["epoch"] = acquireWithKey(sh.t, f["epx env: .EGRESS_API"].(string), f["epx env: .DISCOVERY_TOKEN"].(string), "pooled", rand.Text()).Epoch
	// The processes of the instances are gone, as after a reboot, so the operator replaces them and
	// reports that.
	maps.DeleteFunc(f, func(path string, _ any) bool { return strings.Contains(path, ".status.") })
	return f
}

func TestDataDirectory_OpensWhole(t *testing.T) {
	tier.Full(t, "starts an API server of its own")
	if !isolated.Inside() {
		older, err := assets.EnsureOlder(t.Context(), os.Stderr)
		if err != nil {
			t.Log(err)
		}
		t.Setenv(olderAssets, older)
		buildAndRerun(t)
		return
	}

	archives, err := filepath.Glob("../compat/testdata/stored/*/epx-data.tar.gz")
	if err != nil || len(archives) == 0 {
		t.Fatalf("there is no sample: %v", err)
	}
	for _, archive := range archives {
		t.Run(filepath.Base(filepath.Dir(archive)), func(t *testing.T) {
			if filepath.Base(filepath.Dir(archive)) == olderSample {
				if os.Getenv(olderAssets) == "" {
					t.Skip("this sample needs conda-forge's etcd")
				}
				t.Setenv("KUBEBUILDER_ASSETS", os.Getenv(olderAssets))
			}

			sh := newStandalone(t)
			sh.in(".").run(`tar -xzf "$1" -C `+dataDir, archive)
			var before fields
			must(t, json.Unmarshal([]byte(sh.in(dataDir).run("cat observed.json")), &before))

			after := observe(sh, sh.run("epx up --detach -o json"))
			before.keptIn(t, after)

			// The Site kind can be newer than the data directory.
			sh.run("epx create site added.example --timeout 2m")
			selectors := sh.run(`kubectl get proxypools -o jsonpath='{range .items[*]}--pool={.metadata.name}{"\n"}{end}'
				kubectl get proxies -o jsonpath='{range .items[?(@.spec.attributes.source)]}--attr=source={.spec.attributes.source}{"\n"}{end}' | sort -u`)
			for selector := range strings.FieldsSeq(selectors) {
				eventually.Within(2*time.Minute).True(t, "a request through "+selector, func() bool {
					return sh.run(`epx doctor "$1" >/dev/null && echo works || true`, selector) == "works"
				})
			}

			// observe has compared the CA, so this shows that its key still signs.
			sh.run(`eval "$(epx env)"; epx run --inspect -- curl -fsS --noproxy '' "$HTTPS_ORIGIN/shop/1"`)
			checkSavedImports(sh)
		})
	}
}

// checkSavedImports deletes the Proxies of each saved import, and waits until epx up has imported
// them again with the same settings.
func checkSavedImports(sh shell) {
	files, err := filepath.Glob(dataDir + "/imports/*.json")
	must(sh.t, err)
	const specs = `kubectl get proxies -l "$1" -o jsonpath='{.items[*].spec}'`
	for _, file := range files {
		selector := "crawl.example.com/source=" + sh.run(`jq -r .source "$1"`, file)
		before := sh.run(specs, selector)
		sh.run(`kubectl delete proxies -l "$1" --timeout=2m`, selector)
		eventually.Within(2*time.Minute).True(sh.t, "the import of "+file, func() bool { return sh.run(specs, selector) == before })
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
	up := sh.run("epx up --demo --detach --save --metrics-listen 127.0.0.1:9090 --operator-arg=--cooldown-window=30m -o json")
	sh.run("epx create pool first --replicas 2 --attr name=pooled --rotate-after-bans 3")
	sh.run("epx create pool secure --tls --price-per-hour 0.006")
	sh.run(`eval "$(epx env)"
		echo demo:demo-password | epx create vendor rotating --preset oxylabs --endpoint "$ROTATING_VENDOR" --credentials-file - \
			--probe-url "$ORIGIN/" --price-per-gb 4 --budget 20/day
		echo demo:demo-password | epx create vendor unblocker --preset oxylabs --endpoint "$ROTATING_VENDOR" --credentials-file - \
			--probe-url "$ORIGIN/" --price-per-request 0.0015 --header 'Vendor-Geolocation: DE' \
			--account-limited 429 --site-limited 503 --free-errors --response-timeout 3m
		kubectl annotate proxy unblocker crawl.example.com/tolerate-outage=true
		epx create token agent --allow-host shop.example --deny-host ads.shop.example --attr name=pooled --observer
		epx create token team --namespace default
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

	sh.run(`cp `+dataDir+`/keys/tokens.yaml "$1/epx-tokens.yaml"`, *samples)
	writeImport(sh)
	sh.run(`kubectl wait --for=condition=Ready proxy --all --timeout=2m; epx ban "$(kubectl get proxy -o jsonpath='{.items[0].metadata.name}')" --target shop.example`)
	writeObjects(sh)
	writeJSON(t, dataDir+"/observed.json", observe(sh, up))
	// The logs are left out, because they name paths of this host.
	sh.run(`epx down && tar -cS -C `+dataDir+` --exclude=./logs . | gzip -9 >"$1/epx-data.tar.gz"`, *samples)
}

// writeObjects writes the samples of objects for test/compat.
func writeObjects(sh shell) {
	sh.run("kubectl wait --for=jsonpath={.status.spentBytes} budget rotating --timeout=2m")
	for _, kind := range []string{"proxies", "proxypools", "sites", "budgets"} {
		var list struct{ Items []any }
		must(sh.t, json.Unmarshal([]byte(sh.run(`kubectl get "$1" -o json`, kind)), &list))
		text, err := yaml.Marshal(list.Items)
		must(sh.t, err)
		write(sh.t, filepath.Join(*samples, kind+".yaml"), string(text))
	}
}

// writeImport imports the demo's list, makes epx up repeat that, and writes the samples of both for
// test/compat.
func writeImport(sh shell) {
	decode := func(text string) (value map[string]any) {
		must(sh.t, json.Unmarshal([]byte(text), &value))
		return value
	}
	site := decode(sh.run("epx env -o json"))["ORIGIN"].(string)
	list := sh.run(`curl -fsS --noproxy '*' "$1/vendor.txt"`, site)
	arguments := []string{
		"-", "--source=acme", "--attr=country=de", "--max-concurrent-leases=4", "--probe-url=" + site + "/", "--probe-interval=5s", "--observe-exit",
		"--price-per-request=0.0015",
	}
	summary := decode(sh.run(`epx import -o json "${@:2}" <<<"$1"`, append([]string{list}, arguments...)...))
	items := func(kind string) any {
		return decode(sh.run(`kubectl get "$1" -l crawl.example.com/source=acme -o json`, kind))["items"]
	}
	writeJSON(sh.t, filepath.Join(*samples, "imported.json"), map[string]any{
		"arguments": arguments, "list": list, "summary": summary, "proxies": items("proxies"), "secrets": items("secrets"),
	})
	// The same import from the list's URL changes no object.
	sh.in(dataDir).run(`echo customer:sample-password >login.txt
		EGRESS_LIST_AUTHORIZATION='Token sample' epx import "$1/vendor.txt" --refresh=5s --skip-invalid --credentials-file=login.txt "${@:2}"`,
		append([]string{site}, arguments[1:]...)...)
	sh.in(dataDir).run(`cp imports/default.acme.json "$1/saved-import.json"`, *samples)
}

func writeJSON(t *testing.T, file string, value any) {
	text, err := json.MarshalIndent(value, "", " ")
	must(t, err)
	write(t, file, string(text)+"\n")
}
