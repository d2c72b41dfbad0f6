package walk

import (
	"crypto/rand"
	"fmt"
	"maps"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/host/demosite"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/demovendor"
)

const browserGuide = "docs/guides/browsers.md"

// localChromium starts the real browser, and lets it resolve no name. It must find the proxy in its flags. Its sandbox does not start as root.
const localChromium = `#!/bin/sh
unset HTTPS_PROXY https_proxy HTTP_PROXY http_proxy ALL_PROXY all_proxy
[ "$(id -u)" != 0 ] || set -- --no-sandbox "$@"
exec '%s' --disable-gpu --host-resolver-rules='MAP * ~NOTFOUND, EXCLUDE 127.0.0.1' "$@"
`

// onlyLocalSites keeps whatever else Chromium asks for from leaving this machine.
const onlyLocalSites = `{ echo ---; epx create site others --host '*' --refuse all --dry-run; } >>chromium.yaml &&
  until epx run -- curl -si --noproxy '' "$ORIGIN" | grep refused_by_site_rule; do :; done`

// browserWalk is one shell with the guide's demo.
type browserWalk struct {
	sh       *shell
	sections map[string][]step
}

func (w browserWalk) run(t *testing.T, steps ...step) {
	t.Helper()
	for _, st := range steps {
		st.limit = 5 * time.Minute
		st.check(t, w.sh, browserGuide)
	}
}

// take returns the steps of a section of the guide, and notes that they are accounted for.
func (w browserWalk) take(t *testing.T, heading string) []step {
	t.Helper()
	steps := w.sections[heading]
	if len(steps) == 0 {
		t.Fatalf("%s has no section %q", browserGuide, heading)
	}
	delete(w.sections, heading)
	return steps
}

// TestBrowserGuide follows the guide, and measures what its Playwright example costs at a vendor.
func TestBrowserGuide(t *testing.T) {
	root, env := reader(t)
	require(t, "chromium", "chromedriver", "node", "npm", "ps", python, "/usr/lib/python3/dist-packages/selenium/__init__.py")
	clients := installClients(t)
	chromium, _ := exec.LookPath("chromium")
	if err := os.WriteFile(filepath.Join(clients.dir, "chromium"), fmt.Appendf(nil, localChromium, chromium), 0o755); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { destroyLeftovers(t, root, clients.dir) })
	w := browserWalk{newShell(t, root, env), sectionsOf(t, filepath.Join(root, browserGuide))}
	w.run(t, step{command: clients.use})
	w.run(t, w.take(t, "Start the demo")...)
	w.run(t, step{command: onlyLocalSites})
	playwright, saveBytes := w.take(t, "Playwright"), w.take(t, "Save bytes")
	save, crawl := playwright[0], playwright[1]
	w.run(t, save)
	t.Run("Playwright", func(t *testing.T) { w.run(t, crawl) })
	for _, heading := range []string{"Puppeteer", "Selenium", "Crawlee"} {
		steps := w.take(t, heading)
		t.Run(heading, func(t *testing.T) { w.run(t, steps...) })
	}

	site, vendor := w.meteredSite(t)
	crawl.command = strings.Replace(crawl.command, " --session playwright ", " --session metered --attr source=metered ", 1)
	t.Run("OneTabFetchesSharedFilesOnce", func(t *testing.T) {
		before := vendor.Bytes()
		w.run(t, crawl)
		spent, served := vendor.Bytes()-before, site.take()
		fmt.Printf("measured: 50 pages that share 1 MB cost %d bytes at the vendor in one tab; requests: %v\n", spent, served)
		if spent < sharedBytes || spent > 3_000_000 {
			t.Errorf("the vendor counted %d bytes, want 1 to 3 MB", spent)
		}
		for file := range sharedFiles {
			if served[file] == 0 {
				t.Errorf("the browser has not asked for %s", file)
			}
		}
	})
	t.Run("RefusedFilesDoNotReachTheVendor", func(t *testing.T) {
		w.run(t, saveBytes...)
		// Browser.newPage makes a context for the page, and closes it with the page.
		w.run(t, step{command: `sed -i -e '/^const page = /d' -e 's/^for .*/& const page = await browser.newPage();/' -e 's/pages++;/& await page.close();/' with-playwright.mjs`})
		w.run(t, step{command: untilRefused})
		site.take()
		before := vendor.Bytes()
		w.run(t, crawl)
		spent, served := vendor.Bytes()-before, site.take()
		fmt.Printf("measured: with a context for each page and refuse, they cost %d bytes; requests: %v\n", spent, served)
		if want := map[string]int{"page": 50, "app.js": 50, "style.css": 50}; !maps.Equal(served, want) {
			t.Errorf("the site has served %v, want %v", served, want)
		}
	})
	t.Run("AnotherBadCertificateIsRejected", func(t *testing.T) {
		w.run(t, step{command: `epx create site demo --host "$HTTPS_ORIGIN" --passthrough --dry-run >site.yaml`}, step{command: untilPassedThrough},
			step{command: "! " + crawl.command, want: []string{"…", "…net::ERR_CERT_AUTHORITY_INVALID…", "…"}})
	})
	w.run(t, w.take(t, "Clean up")...)
	if len(w.sections) > 0 {
		t.Errorf("these sections of %s were not run: %q", browserGuide, slices.Sorted(maps.Keys(w.sections)))
	}
}

// These commands end when the gateway has a changed Site. curl exits with 60 if it does not trust a certificate.
const (
	untilRefused       = `until epx run --inspect --attr source=metered -- curl -si --noproxy '' "$HTTPS_ORIGIN/photo.png" | grep -a refused_by_site_rule; do :; done`
	untilPassedThrough = `until epx run --inspect --attr source=metered -- curl -s --noproxy '' "$HTTPS_ORIGIN/shop/0"; [ $? = 60 ]; do :; done`
)

// meteredSite makes a site with shared files the shell's HTTPS_ORIGIN, and adds a vendor that counts bytes as source=metered.
func (w browserWalk) meteredSite(t *testing.T) (*sharingSite, *demovendor.Vendor) {
	t.Helper()
	site := &sharingSite{served: map[string]int{}}
	server, err := demosite.ServeHTTPS(t.Context(), netip.MustParseAddr("127.0.81.201"), site)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(server.Close)
	ca := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(ca, server.Certificate, 0o600); err != nil {
		t.Fatal(err)
	}
	vendor, err := demovendor.Start(t.Context(), demovendor.Options{Listen: "127.0.81.111:0"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(vendor.Close)
	w.run(t,
		step{command: "export HTTPS_ORIGIN=" + server.URL},
		step{command: `epx create site demo --host "$HTTPS_ORIGIN" --dry-run >site.yaml`},
		step{command: fmt.Sprintf("echo %s:%s | epx create vendor metered --preset %s --endpoint %s --credentials-file - --ca-file '%s' "+
			`--probe-url "$ORIGIN/" --dry-run --show-secrets >vendor.yaml`,
			demovendor.Username, demovendor.Password, demovendor.Preset, vendor.Address, ca)},
		step{command: "epx down && epx serve --detach -f chromium.yaml -f site.yaml -f vendor.yaml"},
		step{command: `until epx run --inspect --attr source=metered -- curl -sf --noproxy '' "$HTTPS_ORIGIN/shop/0"; do :; done`},
	)
	site.take()
	return site, vendor
}

// sharedBytes is the size of the scripts, styles and images in sharedFiles.
const sharedBytes = 1_000_000

// sharedFiles are used by every page. Random text fills each to its size.
var sharedFiles = map[string]struct {
	contentType, start, end string
	size                    int
}{
	"app.js":    {"text/javascript", "/*", "*/", 300_000},
	"style.css": {"text/css", "@font-face{font-family:f;src:url(/font.woff2)} body{font-family:f} /*", "*/", 100_000},
	"photo.svg": {"image/svg+xml", `<svg xmlns="http://www.w3.org/2000/svg"><!--`, "--></svg>", 300_000},
	// Only Sec-Fetch-Dest shows that this is an image.
	"banner":     {"image/svg+xml", `<svg xmlns="http://www.w3.org/2000/svg"><!--`, "--></svg>", 300_000},
	"font.woff2": {"font/woff2", "", "", 5_000},
	"sound.mp3":  {"audio/mpeg", "", "", 5_000},
}

const sharingPage = `<!doctype html><link rel="icon" href="data:,"><link rel="stylesheet" href="/style.css"><script src="/app.js"></script>
<p>A product</p><img src="/photo.svg"><img src="/banner"><audio src="/sound.mp3" preload="auto"></audio>`

// sharingSite counts the requests for its pages and for each shared file.
type sharingSite struct {
	mu     sync.Mutex
	served map[string]int
}

func (s *sharingSite) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	name := path.Base(r.URL.Path)
	file, shared := sharedFiles[name]
	if !shared {
		s.count("page")
		w.Header().Set("Content-Type", "text/html")
		fmt.Fprint(w, sharingPage)
		return
	}
	s.count(name)
	var filling strings.Builder
	for filling.Len() < file.size {
		filling.WriteString(rand.Text())
	}
	w.Header().Set("Content-Type", file.contentType)
	w.Header().Set("Cache-Control", "max-age=3600")
	http.ServeContent(w, r, "", time.Unix(1, 0), strings.NewReader(file.start+filling.String()+file.end))
}

func (s *sharingSite) count(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.served[name]++
}

// take returns the counts, and resets them.
func (s *sharingSite) take() map[string]int {
	s.mu.Lock()
	defer s.mu.Unlock()
	served := s.served
	s.served = map[string]int{}
	return served
}
