//go:build linux

package console

import (
	"bufio"
	"fmt"
	"net/http"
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
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/programs"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
)

// TestConsole_ShowsTheCrawlOfARun follows the README, with one terminal for epx run and one for epx
// console.
func TestConsole_ShowsTheCrawlOfARun(t *testing.T) {
	if _, err := exec.LookPath("chromium"); err != nil || os.Getenv("BENCH") == "" {
		t.Skip("runs in make test-console, and needs chromium")
	}

	dir := t.TempDir()
	w := &world{T: t, bin: filepath.Join(dir, "bin"), dir: dir, environ: []string{"PATH=" + os.Getenv("PATH"), "HOME=" + dir}}
	w.must(programs.Install(t.Context(), w.bin, "epx"))

	// The pages are small until the test wants the budget of 2.5 MB to be spent.
	var pageSize atomic.Int64
	pageSize.Store(100)
	site := servers.Site(t, servers.AnyPort, func(out http.ResponseWriter, r *http.Request) {
		if r.Host == "shop.example" {
			out.Write(make([]byte, pageSize.Load()))
		}
	})

	proxy, list := netip.MustParseAddrPort(ports.Address(t)), filepath.Join(dir, "list.txt")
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

	pageSize.Store(1e6)
	b.awaitValue("document.querySelector('#offline').hidden", "false")
	b.awaitText("main", "/item/")
	if err := console.Wait(); err != nil {
		t.Errorf("epx console: %v", err)
	}
	if err := run.Wait(); run.ProcessState.ExitCode() != exit.BudgetSpent {
		t.Errorf("epx run has ended with %v", err)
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
