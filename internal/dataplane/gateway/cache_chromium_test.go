package gateway_test

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

// serveScriptedPage sends 21 kB of HTML with eight shared scripts, which the browser runs only if
// they are intact.
func serveScriptedPage(w http.ResponseWriter, v visit) {
	if strings.HasPrefix(v.URL.Path, "/static/") {
		serveScripts(w, v)
		return
	}

	hash := sha256.Sum256([]byte(script))
	fmt.Fprintf(w, `<!doctype html><link rel="icon" href="data:,"><h1>%s</h1><p>%s</p><script>var count = 0</script>`,
		v.URL.Path, strings.Repeat("text ", 4200))
	for n := range 8 {
		fmt.Fprintf(w, `<script src="/static/%d.js" integrity="sha256-%s"></script>`,
			n, base64.StdEncoding.EncodeToString(hash[:]))
	}
	io.WriteString(w, `<script>document.title = count</script>`)
}

// loadInNewContexts returns so many pages of a host, after one Chromium has loaded each in a
// context of its own.
func (g inspector) loadInNewContexts(parameters, host string, count int) (pages []string) {
	allocator, stop := chromedp.NewExecAllocator(g.Context(), append(chromedp.DefaultExecAllocatorOptions[:],
		chromedp.DisableGPU, chromedp.Flag("disable-quic",
			true), chromedp.Flag("disable-component-update", true), chromedp.Flag("ignore-certificate-errors", true),
		chromedp.Flag("proxy-server", g.withoutCredentials(parameters)), chromedp.Flag("host-resolver-rules",
			"MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"),
		chromedp.StartTimeout(eventually.DefaultLimit))...)
	defer stop()

	browser, closeBrowser := chromedp.NewContext(allocator)
	defer closeBrowser()

	g.must(chromedp.Do(browser))
	for n := range count {
		pages = append(pages, g.loadInNewContext(browser, "https://"+host+numbered(n)))
	}
	return pages
}

func (g inspector) loadInNewContext(browser context.Context, address string) string {
	limited, cancel := context.WithTimeout(browser, eventually.DefaultLimit)
	defer cancel()
	tab, closeTab := chromedp.NewContext(limited, chromedp.WithNewBrowserContext())
	defer closeTab()
	g.must(chromedp.Do(tab, chromedp.Navigate(address)))
	page, err := chromedp.Run(tab, chromedp.Evaluate[string]("document.documentElement.outerHTML"))
	g.must(err)
	return page
}

func TestChromium_TheCacheSavesFourFifthsOfTheBytesAndChangesNoPage(t *testing.T) {
	needChromium(t)
	const pages = 50
	w := newWeb(t, serveScriptedPage)
	v := w.addVendor(sticky())
	g := w.startInspector(withCache)

	// Contexts share nothing, so one page shows what each costs without the cache.
	uncached := g.loadInNewContexts(",mirror", "shop.test", 1)[0]
	without := pages * v.bytes.Swap(0)
	got := g.loadInNewContexts(",mirror,cache", "shop.test", pages)
	with := v.bytes.Load()
	t.Logf("the vendor has counted %d bytes with the cache, and would count %d without", with, without)
	if with > without/5 {
		t.Error("that is more than a fifth")
	}

	for n := range 8 {
		path := fmt.Sprintf("/static/%d.js", n)
		w.want("the fetches of "+path+", of which the first was without the cache", fmt.Sprint(w.count(path)), "3")
	}

	for n := range pages {
		if got[n] != strings.Replace(uncached, numbered(0), numbered(n), 1) ||
			!strings.Contains(got[n], "<title>80000</title>") {
			t.Errorf("page %d differs, or has not run all of its scripts: %.200s", n, got[n])
		}
	}
}
