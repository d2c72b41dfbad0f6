//go:build linux

package console

import (
	"bufio"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/chromedp/chromedp"
	"golang.org/x/sys/unix"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/ports"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
)

// TestConsole_ShowsTheCrawlOfARun follows the README, with one terminal for epx run and one for epx
// console.
func TestConsole_ShowsTheCrawlOfARun(t *testing.T) {
	needsChromium(t)
	w := newHost(t)

	// The pages are small until the test wants the budget of 2.5 MB to be spent.
	var pageSize atomic.Int64
	pageSize.Store(100)
	site := servers.Site(t, servers.AnyPort, func(out http.ResponseWriter, r *http.Request) {
		if r.Host == "shop.example" {
			out.Write(make([]byte, pageSize.Load()))
		}
	})

	proxy, list := netip.MustParseAddrPort(ports.Address(t)), filepath.Join(w.dir, "list.txt")
	w.serveProxy(proxy, strings.TrimPrefix(site, "http://"))
	w.must(os.WriteFile(list, []byte(proxy.String()), 0o600))

	run := w.command("run", "--proxies", list, "--inspect", "--rate", "0.5/s", "--price-per-gb", "4", "--budget", "0.01",
		"--probe-url", "http://probe.example/", "--", "curl", "-s", "-o", "/dev/null", "http://shop.example/item/[1-1000]")
	w.startInTerminal(run, "to watch this run")
	console := w.command("console")
	b := w.browse(linkPattern.FindString(w.startInTerminal(console, "/login?code=")))

	b.awaitText("#speed", "shop.example 1 of 1")
	b.awaitText("#speed", "30/m")
	b.awaitText("#tiles", "of 0.01")
	b.click(`#speed a[href*="/sites/shop.example"]`)
	b.awaitText("main", "/item/")
	b.checkQuiet()
	b.visitOtherLocalServer()
	b.returnFromBookmark("/sites/shop.example", "/item/")
	if advice, want := b.awaitValue("offline.textContent", "epx console"), fmt.Sprint("epx console --run=", run.Process.Pid); !strings.Contains(advice, want) {
		t.Errorf("the advice %q lacks %q", advice, want)
	}

	pageSize.Store(1e6)
	b.awaitText("#ending", "The run has ended budget spent")
	b.awaitText("#ending", "the run has reached its --budget")
	b.awaitText("main", "/item/")
	if err := console.Wait(); err != nil {
		t.Errorf("epx console: %v", err)
	}
	if err := run.Wait(); run.ProcessState.ExitCode() != exit.BudgetSpent {
		t.Errorf("epx run has ended with %v", err)
	}

	// The console has stopped, so no other page could load.
	b.awaitValue("navigation.addEventListener('navigate', (e) => { window.left = e.destination.url; e.preventDefault() })", "undefined")
	b.awaitValue("document.querySelectorAll('a, main button').forEach((e) => e.click())", "undefined")
	if left, err := b.eval("window.left ?? ''"); left != "" || err != nil {
		t.Errorf("a click has left the summary for %s (%v)", left, err)
	}
}

// TestConsole_AgreesWithTheCommandsAndTheSummary crawls through four proxies. All refuse one host, and
// one drops most of its tunnels.
func TestConsole_AgreesWithTheCommandsAndTheSummary(t *testing.T) {
	needsChromium(t)
	w := newHost(t)
	site := httptest.NewTLSServer(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		out.Header().Set("Connection", "close")
		fmt.Fprint(out, "the page ", r.URL)
	}))
	t.Cleanup(site.Close)
	ca := filepath.Join(w.dir, "ca.pem")
	w.must(os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: site.Certificate().Raw}), 0o600))

	var proxies []string
	var tunnels atomic.Int64
	for i := range 4 {
		proxy := servers.Site(t, servers.AnyPort, func(out http.ResponseWriter, r *http.Request) {
			switch {
			case r.Method != http.MethodConnect: // A probe passes.
			case r.Host != "example.com:443":
				out.WriteHeader(http.StatusForbidden)
			case i == 0 && tunnels.Add(1)%10 >= 3:
				panic(http.ErrAbortHandler)
			default:
				servers.Tunnel(out, site.Listener.Addr().String())
			}
		})
		proxies = append(proxies, strings.TrimPrefix(proxy, "http://"))
	}
	list, stop, file := filepath.Join(w.dir, "list.txt"), filepath.Join(w.dir, "stop"), filepath.Join(w.dir, "summary.json")
	w.must(os.WriteFile(list, []byte(strings.Join(proxies, "\n")), 0o600))

	const crawl = `curl -s 'https://example.com/item/[1-300]' >/dev/null; while [ ! -e "$0" ]; do curl -s https://bank.example/; done`
	run := w.command("run", "--proxies", list, "--inspect", "--probe-url", "http://probe.example/", "--summary-file", file, "--site-ca-file", ca,
		"--", "sh", "-c", crawl+"; true", stop)
	w.startInTerminal(run, "to watch this run")
	b := w.browse(w.start("console", "--run"))

	refusal, flaky := "the proxies refuse bank.example with status 403", "1 proxy is flaky: "+proxies[0]
	b.awaitText("#speed", refusal)
	b.awaitText("#speed", "bank.example No page")
	b.awaitText("main", flaky)
	w.awaitOutput(refusal, "status", "--run")
	w.awaitOutput(flaky, "status", "--run")
	w.awaitOutput(refusal, "top", "--run")
	w.awaitOutput(`"ok": 300,`, "status", "--run", "-o", "json")
	b.visit("/proxies")
	b.awaitText("#proxies", proxies[0]+" Available flaky")
	b.visit("/sites")
	b.awaitValue("document.getElementById('site:example.com').cells[2].innerText", "300")

	b.awaitValue("Object.defineProperty(document, 'hidden', { value: true }).hidden", "true") // Such a page does not poll.
	w.must(os.WriteFile(stop, nil, 0o600))
	w.must(run.Wait())
	var summary struct{ Messages []string }
	data, err := os.ReadFile(file)
	w.must(errors.Join(err, json.Unmarshal(data, &summary)))
	for _, text := range append(summary.Messages, "The run has ended", "300 pages", refusal, flaky) {
		b.awaitText("#ending", text)
	}
}

// visitOtherLocalServer fails if another port of the console's address gets a cookie.
func (b *browser) visitOtherLocalServer() {
	other := servers.Site(b.T, servers.AnyPort, func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, "The cookies are %q.", r.Header.Get("Cookie"))
	})
	b.do(chromedp.Navigate(other))
	b.awaitText("body", `The cookies are "".`)
}

// returnFromBookmark opens a page without the console's secret path, and waits for its text.
func (b *browser) returnFromBookmark(path, text string) {
	b.do(chromedp.Navigate(b.origin + path))
	b.awaitText("main", text)
}

// startInTerminal starts a command that writes to a terminal of its own, and returns its first line
// that contains text.
func (w *world) startInTerminal(cmd *exec.Cmd, text string) string {
	w.Helper()
	master, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	w.must(err)
	w.Cleanup(func() { master.Close() })
	w.must(unix.IoctlSetPointerInt(int(master.Fd()), unix.TIOCSPTLCK, 0))
	number, err := unix.IoctlGetInt(int(master.Fd()), unix.TIOCGPTN)
	w.must(err)

	slave, err := os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	w.must(err)
	cmd.Stdout, cmd.Stderr = slave, slave
	err = cmd.Start()
	slave.Close()
	w.must(err)
	w.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait()
	})

	for lines := bufio.NewScanner(master); lines.Scan(); {
		w.Log(lines.Text())
		if strings.Contains(lines.Text(), text) {
			return lines.Text()
		}
	}
	w.Fatalf("%v has not printed %q", cmd.Args, text)
	return ""
}
