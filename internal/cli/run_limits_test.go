//go:build unix

package cli

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/run/summary"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

func TestRun_RejectsLimitsThatCannotWork(t *testing.T) {
	dir := t.TempDir()
	// A run that is wrongly accepted probes only this server.
	own := servers.Site(t, servers.AnyPort, func(http.ResponseWriter, *http.Request) {})
	list := "--probe-url " + own + " --proxies " + writeFile(t, dir, "list.txt", own)
	elsewhere := " -f " + writeFile(t, dir, "proxy.yaml", fmt.Sprintf(`{apiVersion: crawl.example.com/v1alpha1, kind: Proxy,
  metadata: {name: a, namespace: other}, spec: {mode: External, endpoint: {host: 127.0.0.1, port: %s}, healthCheck: {url: %q}}}`,
		strings.TrimPrefix(own, "http://127.0.0.1:"), own))
	cost := " -f " + writeFile(t, dir, "cost.yaml", fivePages)

	for flags, want := range map[string]string{
		"--rate 0.5/s":                             "epx create site HOST --rate 30/m",
		"--rate-per-exit 1/s":                      "epx create site HOST --rate-per-exit 1/s",
		"--budget 2gb":                             "epx create budget NAME --limit 2G/day",
		list + " --rate 0/s":                       "above zero",
		list + " --rate-per-exit -1/s":             "above zero",
		list + " --budget 0":                       "above zero",
		list + " --budget 5":                       "no proxy has a price",
		list + " --budget 5 --price-per-gb 0":      "no proxy has a price",
		list + " --budget 5 --price-per-hour 1":    "no proxy has a price",
		list + elsewhere + " --budget 1G":          "they are in default, other",
		list + elsewhere + " --inspect --rate 1/s": "they are in default, other",
		list + " --rate 1/s":                       "--rate needs --inspect or --mirror",
		list + " --rate-per-exit 1/s":              "--rate-per-exit needs --inspect or --mirror",
		list + cost:                                "add --price-per-gb or --price-per-request",
		list + cost + " --price-per-hour 1":        "add --price-per-gb or --price-per-request",
		elsewhere + cost + " -n other":             "in a manifest, price.perGB",
	} {
		code, _, stderr := offline(t, "", strings.Fields("run "+flags+" -- true")...)
		if code != exit.Invalid || !strings.Contains(stderr, want) {
			t.Errorf("%s: got %d and %q, want %q", flags, code, stderr, want)
		}
	}
}

func TestRun_RefusesBudgetsOnlyIfNoneCoversAProxy(t *testing.T) {
	r := newCostRig(t)
	selecting := func(name, selector string) []string {
		return []string{"-f", writeFile(t, r.dir, name+".yaml",
			strings.NewReplacer("pages", name, "period:", "selector: {"+selector+"}, period:").Replace(fivePages))}
	}

	r.budget = slices.Concat(selecting("typo", "source: lsit"), selecting("de", "country: de"))
	expect(t, r.crawl(t, "true"), exit.Invalid, "typo selects source=lsit", "de selects country=de", "observed")

	withFlag := r.crawl(t, "true")
	withFlag.Args = slices.Insert(withFlag.Args, 2, "--budget=1G")
	expect(t, withFlag, exit.Invalid, "typo selects source=lsit")

	r.budget = append(r.budget, selecting("list", "source: list")...)
	expect(t, r.crawl(t, "true"), 0)
}

// limitsRig has a shop, and a site whose response never ends.
func limitsRig(t *testing.T) *runRig {
	return newRunRig(t, map[string]http.HandlerFunc{
		"shop.test": respondWithStatus, "store.test": respondWithStatus,
		"search.test": func(w http.ResponseWriter, _ *http.Request) { w.Write(make([]byte, 100<<10)) },
		"endless.test": func(w http.ResponseWriter, _ *http.Request) {
			for chunk := make([]byte, 32<<10); ; {
				if _, err := w.Write(chunk); err != nil {
					return
				}
			}
		},
	})
}

func TestRun_EndsWhenItsBudgetIsSpent(t *testing.T) {
	if tier.Quick() {
		t.Skip("each case starts a gateway")
	}
	t.Parallel()
	r := limitsRig(t)
	// The plan capped costs 1 for each request and for its probe. A monthly Budget allows 10 requests.
	const pages = "curl -s 'https://shop.test/[1-12]'"

	tests := map[string]func(*testing.T){}
	for name, c := range map[string]struct {
		script, flags string
		outcome       summary.Outcome
		code          int
		says          string
	}{
		"a command that ends on the refusals, and has lost URLs": {
			"trap '' TERM; " + pages + "; exit 3",
			"--attr plan=capped --budget 4.5 --max-lost 0", summary.BudgetSpent, exit.BudgetSpent,
			`requests? w\w+ refused, because the --budget of epx run is spent`,
		},
		"a command that ignores SIGTERM gets no more pages": {
			`trap 'stopped=1' TERM; ` + pages + `; until [ "$stopped" ]; do sleep 0.1; done; ` + pages,
			"--attr plan=capped --budget 4.5", summary.BudgetSpent, exit.BudgetSpent,
			`(?s)stopping the command.*epx: 4 pages`,
		},
		"a stopping command can upload, but not to the hosts that it has crawled": {
			`trap 'stopped=1' TERM; curl -so /dev/null -d page=1 https://search.test/; ` + pages + `
until [ "$stopped" ]; do sleep 0.1; done
for request in 'PUT store' 'POST store' 'PATCH store' 'POST shop' 'POST search' 'GET store'; do
  curl -so /dev/null -w '%{stderr}%{http_code} ' -d items -X ${request% *} https://${request#* }.test/
done`,
			"--attr plan=capped --budget 4.5", summary.BudgetSpent, exit.BudgetSpent, `200 200 200 503 503 503 `,
		},
		"a long tunnel is cut": {
			"curl -sk -o /dev/null https://endless.test/; exec sleep 280",
			"--attr plan=free --inspect=false --budget 2mb", summary.BudgetSpent, exit.BudgetSpent,
			`(?s)stops at a volume of 2MB.*reached its --budget`,
		},
		"the API shows it without a refill or a complaint": {
			"epx get budgets >&2", "--budget 1G", summary.Succeeded, 0, `--budget +\S+ +1G/run +0% +- +Available `,
		},
		"the health checks spend it": {
			"true", "--budget 0.01k", summary.NotStarted, exit.BudgetSpent,
			`(?s)allows only 10 bytes.*health checks have spent all of --budget, a volume of .* no cost or bytes`,
		},
		"a fault is that of the flag": {
			"epx status >&2; curl -s https://shop.test/1", "--budget 20", summary.Succeeded, 0,
			`(?s)\n *--budget: .*\nepx: --budget: `,
		},
		"a Budget of a file refuses requests, and stops nothing": {
			pages + "; curl -s -d items https://store.test/", "--attr plan=capped --budget 20", summary.Succeeded, 0,
			`(?s)55% of its --budget.*3 requests were refused, because the Budget default/capped is spent; ` +
				`it refills at \d+-\d+-01T00:00:00Z`,
		},
	} {
		tests[name] = func(t *testing.T) {
			j := r.run(t, c.script, slices.Concat(strings.Fields(c.flags), r.inputs)...)
			if j.Outcome != c.outcome || j.ExitCode != c.code || !regexp.MustCompile(c.says).MatchString(j.notes) {
				t.Errorf("want %s, the exit code %d and a note with %q; got %v", c.outcome, c.code, c.says, j)
			}
		}
	}
	together(t, tests)

	if _, err := os.Stat(filepath.Join(r.dir, "data")); err == nil {
		t.Error("the runs have stored something in the data directory, where a later run could find it")
	}
}
