//go:build unix

package cli

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/store"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/store/file"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

// costRig has one proxy for --proxy, a shop that counts its pages, and a file with a Budget of five
// pages at a price of 1 for each request. The period is a month, so that a test rarely meets its end.
type costRig struct {
	*runRig
	pages atomic.Int64
	// proxy, price and budget are flags.
	proxy, price, budget []string
}

const fivePages = `{apiVersion: crawl.example.com/v1alpha1, kind: Budget, metadata: {name: pages},
  spec: {period: Month, maxCost: "5", principals: [default]}}`

func newCostRig(t *testing.T) *costRig {
	if tier.Quick() {
		t.Skip("it starts several gateways")
	}
	t.Parallel()

	r := &costRig{price: []string{"--price-per-request=1"}}
	r.runRig = newRunRig(t, map[string]http.HandlerFunc{
		"shop.test": func(http.ResponseWriter, *http.Request) { r.pages.Add(1) },
	})
	r.env = []string{"XDG_STATE_HOME=" + filepath.Join(r.dir, "state")}
	r.proxy = []string{
		"--proxy=http://" + r.proxyAddress, "--probe-url=http://probe.test/",
		"--site-ca-file", filepath.Join(r.dir, "sites.crt"),
	}
	r.budget = []string{"-f", writeFile(t, r.dir, "cost.yaml", fivePages)}
	return r
}

// crawl returns an epx run with the Budget and the price.
func (r *costRig) crawl(t *testing.T, script string) *exec.Cmd {
	return r.epx(t.Context(), slices.Concat([]string{"run", "--inspect"},
		r.proxy, r.price, r.budget, []string{"--", "sh", "-c", script})...)
}

// expect runs cmd, and checks its exit code and its output.
func expect(t *testing.T, cmd *exec.Cmd, code int, texts ...string) {
	t.Helper()
	out, _ := cmd.CombinedOutput()
	lacks := func(text string) bool { return !strings.Contains(string(out), text) }
	if cmd.ProcessState.ExitCode() != code || slices.ContainsFunc(texts, lacks) {
		t.Fatalf("%q has ended with %v, want %d and %q:\n%s", cmd.Args[1:], cmd.ProcessState, code, texts, out)
	}
}

func (r *costRig) wantPages(t *testing.T, want int64) {
	t.Helper()
	if got := r.pages.Load(); got != want {
		t.Errorf("the shop has served %d pages, want %d", got, want)
	}
}

// background starts cmd, and returns a function that kills it.
func background(t *testing.T, cmd *exec.Cmd) (kill func()) {
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	kill = func() {
		cmd.Process.Kill()
		cmd.Wait()
	}
	t.Cleanup(kill)
	return kill
}

func fetchPages(n int) string { return fmt.Sprintf("curl -s 'https://shop.test/[1-%d]'", n) }

func TestRun_KeepsTheSpendingOfABudgetFromRunToRun(t *testing.T) {
	r := newCostRig(t)
	expect(t, r.crawl(t, fetchPages(4)), 0)

	// The same file has another path here.
	r.budget = []string{"-f", "cost.yaml"}
	second := r.crawl(t, fetchPages(4)+"; epx get budgets")
	second.Dir = r.dir
	expect(t, second, 0, "3 requests were refused", "has spent 5 of 5/month (100%)\n")
	r.wantPages(t, 5)

	r.budget = []string{"-f", writeFile(t, r.dir, "other.yaml", fivePages)}
	expect(t, r.crawl(t, "epx get budgets; "+fetchPages(4)), 0, " Available ")
	r.wantPages(t, 9)
}

func TestRun_SharesABudgetWithOtherRunsAndKeepsItAfterAKill(t *testing.T) {
	r := newCostRig(t)
	// This run begins before anything is spent, and crawls once it has heard of the other's pages. Its
	// gateway hears of them in the response to its next report, which the second report has followed.
	await := func(share string) string {
		return "until epx get budgets | grep -q ' " + share + " '; do sleep 0.1; done"
	}
	waiting := r.crawl(t, strings.Join([]string{
		"echo", await("60%"), "echo", "read _", fetchPages(1), await("80%"), fetchPages(1), await("100%"), fetchPages(2),
	}, "; "))
	progress, _ := waiting.StdoutPipe()
	proceed, _ := waiting.StdinPipe()
	background(t, waiting)
	var lines atomic.Int32
	go func() {
		for b := make([]byte, 1); ; lines.Add(1) {
			if _, err := progress.Read(b); err != nil {
				return
			}
		}
	}()
	eventually.True(t, "the first run starting its command", func() bool { return lines.Load() == 1 })

	killed := r.crawl(t, fetchPages(3)+"; read _")
	_, _ = killed.StdinPipe()
	kill := background(t, killed)
	eventually.True(t, "the first run hearing of the second's pages", func() bool { return lines.Load() == 2 })
	kill()

	proceed.Close()
	if err := waiting.Wait(); err != nil {
		t.Fatal(err)
	}
	expect(t, r.crawl(t, fetchPages(4)), 0, "4 requests were refused")
	r.wantPages(t, 5)
}

func TestRun_ExitsWith7IfEarlierRunsHaveSpentTheBudgetOfAllProxies(t *testing.T) {
	r := newCostRig(t)
	writeFile(t, r.dir, "cost.yaml", strings.Replace(fivePages, ", principals: [default]", "", 1))
	expect(t, r.crawl(t, fetchPages(6)), 0)
	expect(t, r.crawl(t, fetchPages(6)), exit.BudgetSpent, "the Budget pages is spent")
	r.wantPages(t, 4) // The probe has cost as much as a page.
}

func TestRun_RefusesABudgetWhoseSpendingItCannotKeep(t *testing.T) {
	r := newCostRig(t)
	expect(t, r.crawl(t, "true"), 0)
	// Users have files with such names, so another derivation would refill their Budgets.
	sum := sha256.Sum256([]byte("default/pages/" + r.budget[1]))
	file := filepath.Join(r.dir, "state", "epx-budgets", fmt.Sprintf("pages-%x.json", sum[:8]))
	if err := os.Truncate(file, 10); err != nil {
		t.Fatal(err)
	}
	expect(t, r.crawl(t, fetchPages(1)), exit.Invalid, file+" is damaged", "--budget")

	r.env = []string{"XDG_STATE_HOME=" + r.budget[1]} // It is no directory.
	expect(t, r.crawl(t, fetchPages(1)), exit.Invalid, "cannot keep the spending of the budget pages", "--budget")

	r.budget = []string{"-f", "-"}
	piped := r.crawl(t, fetchPages(1))
	piped.Stdin = strings.NewReader(fivePages)
	expect(t, piped, exit.Invalid, "does not come from a regular file", "--budget")
	r.wantPages(t, 0)

	r.budget = []string{"--budget=5"}
	expect(t, r.crawl(t, fetchPages(1)), 0)
}

// start returns an epx serve with the proxy and further flags.
func (r *costRig) start(t *testing.T, flags ...[]string) *exec.Cmd {
	const anyPort = "127.0.0.1:0"
	return r.epx(t.Context(), slices.Concat([]string{"serve", "--listen", anyPort, "--api-listen", anyPort},
		r.proxy, slices.Concat(flags...))...)
}

// serveUntilKilled returns once the proxy of an epx serve with these flags works.
func (r *costRig) serveUntilKilled(t *testing.T, flags ...[]string) (kill func()) {
	kill = background(t, r.start(t, flags...))
	eventually.True(t, "the proxy of epx serve working", func() bool {
		out, _ := r.epx(t.Context(), "get", "proxies", "-o", "json").Output()
		return strings.Contains(strings.ReplaceAll(string(out), " ", ""), `"healthy":true`)
	})
	return kill
}

// refuses checks that epx serve does not start with these flags.
func (r *costRig) refuses(t *testing.T, want string, flags ...[]string) {
	t.Helper()
	defer r.epx(t.Context(), "down").Run() // This is for a start that has succeeded.
	expect(t, r.start(t, append(flags, []string{"--detach"})...), exit.Invalid, want, "--force")
}

// hasCommitted reports whether a restart would find text in the usage store. Searching the file would
// also find a write that a kill can still undo. It loads a copy, because epx serve has the file's lock.
func (r *costRig) hasCommitted(t *testing.T, text string) (found bool) {
	data, _ := os.ReadFile(filepath.Join(r.dir, "data", "leases.db.usage"))
	copied := file.New(writeFile(t, r.dir, "copy.db", string(data)))
	defer copied.Close()

	loaded, err := copied.Load(t.Context(), func(entries []store.Entry) {
		found = found || slices.ContainsFunc(entries, func(e store.Entry) bool { return strings.Contains(string(e.Value), text) })
	})
	return found && err == nil && loaded.SetAside == ""
}

func TestServe_RefusesAStartThatDropsABudgetOrItsPrice(t *testing.T) {
	r := newCostRig(t)
	crawl := func() { expect(t, r.epx(t.Context(), "run", "--inspect", "--", "sh", "-c", fetchPages(8)), 0) }
	kill := r.serveUntilKilled(t, r.price, r.budget)
	crawl()
	eventually.True(t, "the spending being saved", func() bool { return r.hasCommitted(t, `"cost":"5"`) })
	kill()

	r.refuses(t, "add --price-per-request 1", r.budget)
	r.refuses(t, "add -f "+r.budget[1], r.price)
	r.refuses(t, "add --namespace default", r.price, r.budget, []string{"--namespace=other"})

	// The Budget moves to another file, and the price changes.
	moved := []string{"-f", writeFile(t, r.dir, "moved.yaml", fivePages)}
	kill = r.serveUntilKilled(t, []string{"--price-per-request=2"}, moved)
	crawl()
	r.wantPages(t, 5)
	kill()

	// Without its price, the Budget prevents no later start.
	r.serveUntilKilled(t, moved, []string{"--force", "--save"})()
	r.serveUntilKilled(t)()
	if saved, err := os.ReadFile(filepath.Join(r.dir, "data", "flags.json")); err != nil ||
		strings.Contains(string(saved), `"force"`) {
		t.Errorf("the saved flags are %s (%v)", saved, err)
	}

	writeFile(t, r.dir, "moved.yaml", "{apiVersion: v1, kind: Namespace, metadata: {name: default}}")
	r.serveUntilKilled(t)
	expect(t, r.epx(t.Context(), "get", "budgets"), 0, "There are no budgets")
}

func TestServe_RefusesACostBudgetThatLimitsNothingAndKeepsThePriceOfAStoredOne(t *testing.T) {
	r := newCostRig(t)
	command := func(line string) *exec.Cmd { return r.epx(t.Context(), strings.Fields(line)...) }
	hourly := []string{"--price-per-hour=0.5"}
	r.refuses(t, "add --price-per-gb or --price-per-request", hourly, r.budget)
	kill := r.serveUntilKilled(t, hourly)
	expect(t, command("create budget all --limit 20/day"), exit.Invalid, "--price-per-gb")
	kill()

	kill = r.serveUntilKilled(t, hourly, []string{"--price-per-gb=4"})
	expect(t, command("create budget all --limit 11/day"), exit.Invalid, "12 a day", "1 proxy")
	expect(t, command("create budget all --limit 20/day"), 0)
	expect(t, command("get budgets"), 0, "HOURLY-COST", " 12/day\n")
	kill()
	r.refuses(t, "add --price-per-gb 4", hourly)
}

func TestServe_RefusesToApplyEditOrReloadACostWithoutAPrice(t *testing.T) {
	r := newCostRig(t)
	r.env = append(r.env, "TMPDIR="+r.dir, "EDITOR=sed -i.bak 's/maxBytes.*/maxCost: 5/'")
	command := func(args ...string) *exec.Cmd { return r.epx(t.Context(), args...) }
	awaitText := func(text string, args ...string) {
		t.Helper()
		eventually.True(t, fmt.Sprintf("%q printing %q", args, text), func() bool {
			out, _ := command(args...).CombinedOutput()
			return strings.Contains(string(out), text)
		})
	}
	r.serveUntilKilled(t, r.budget, []string{"--force"})

	other := writeFile(t, r.dir, "other.yaml", strings.Replace(fivePages, "pages", "other", 1))
	expect(t, command("apply", "-f", other), exit.Invalid, "the budget other would limit nothing")
	// The Budget of the file has no price either, but prevents no change.
	expect(t, command("create", "budget", "other", "--limit=1G/day"), 0)
	expect(t, command("edit", "budget", "other"), exit.Invalid, "the budget other would limit nothing")

	writeFile(t, r.dir, "cost.yaml", strings.Replace(fivePages, `"5"`, `"6"`, 1))
	awaitText("the budget pages would limit nothing", "status")
	expect(t, command("create", "budget", "other", "--limit=2G/day"), 0)
	expect(t, command("get", "budgets"), 0, " 5/month ", " 2G/day ")
}
