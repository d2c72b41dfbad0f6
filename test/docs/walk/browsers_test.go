package walk

import (
	"crypto/rand"
	"fmt"
	"maps"
	"net"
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

// localChromium is a script that starts the real browser, and lets it resolve no name. It unsets
// the proxy variables, so that the browser must get its proxy from its flags. It turns the sandbox
// off for root, as whom the sandbox does not start.
const localChromium = `#!/bin/sh
unset HTTPS_PROXY https_proxy HTTP_PROXY http_proxy ALL_PROXY all_proxy
[ "$(id -u)" != 0 ] || set -- --no-sandbox "$@"
exec '%s' --disable-gpu --host-resolver-rules='MAP * ~NOTFOUND, EXCLUDE 127.0.0.1' "$@"
`

// localFirefox is a script that starts the real browser, and lets it resolve no name.
const localFirefox = `#!/bin/sh
for argument; do
  [ "$previous" != --profile ] || printf '\nuser_pref("network.dns.disabled", true);\n' >>"$argument/user.js"
  previous=$argument
done
exec '%s' "$@"
`

// onlyLocalSites makes the gateway refuse all other hosts, so that a browser's own requests do not
// leave this machine.
const onlyLocalSites = `{ echo ---; epx create site others --host '*' --refuse all --dry-run; } >>chromium.yaml &&
  until epx run -- curl -si --noproxy '' "$ORIGIN" | grep refused_by_site_rule; do :; done`

// browserWalk is one shell in which the guide's demo runs.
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

// take returns the steps of a section of the guide, and removes the section from those that have
// not been run.
func (w browserWalk) take(t *testing.T, heading string) []step {
	t.Helper()
	steps := w.sections[heading]
	if len(steps) == 0 {
		t.Fatalf("%s has no section %q", browserGuide, heading)
	}
	delete(w.sections, heading)
	return steps
}

// TestBrowserGuide follows the guide, and runs its examples against a site that bans addresses and
// tells contexts apart.
func TestBrowserGuide(t *testing.T) {
	root, env := readerEnvironment(t)
	require(t, "chromium", "chromedriver", "firefox-esr", "certutil", "node", "npm", "ps", python,
		"/usr/lib/python3/dist-packages/selenium/__init__.py")

	clients := installClients(t)
	for name, script := range map[string]string{"chromium": localChromium, "firefox-esr": localFirefox} {
		browser, _ := exec.LookPath(name)
		if err := os.WriteFile(filepath.Join(clients.dir, name), fmt.Appendf(nil, script, browser), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	t.Cleanup(func() { destroyLeftovers(t, root, clients.dir) })

	w := browserWalk{newShell(t, root, env), sectionsOf(t, filepath.Join(root, browserGuide))}
	w.run(t, step{command: clients.use})
	w.run(t, demoSteps(t, root, "Start the demo")...)

	w.run(t, w.take(t, "Prepare the examples")...)
	w.run(t, step{command: onlyLocalSites})
	w.run(t, w.take(t, "A session for each context")...)

	for _, heading := range []string{"Playwright", "Puppeteer", "Selenium", "Crawlee", "Firefox"} {
		steps := w.take(t, heading)
		w.run(t, steps[0]) // This saves the script, which later tests need too.
		t.Run(heading, func(t *testing.T) {
			w.run(t, steps[1:]...)
			job := asJob(t, steps)
			// The shop has banned those exits.
			job.command = strings.Replace(job.command, "/shop/{1..64}", "/about", 1)
			w.run(t, job)
		})
	}
	for name, end := range map[string]string{"IsKilled": `process.kill(process.pid, "SIGKILL")`, "Throws": `throw new Error("a bug")`} {
		t.Run("NothingOutlivesAScriptThat"+name, func(t *testing.T) {
			w.run(t, step{command: fmt.Sprintf(abandonSession, end), want: []string{"…", "leases: 1", "…"}})
			w.run(t, noSessions)
		})
	}

	site, vendor := w.meteredSite(t)
	t.Run("ABanReplacesAContextWithTheGatewayOfTheRun", func(t *testing.T) {
		// A new context gets one of the three capped proxies only if the session of the old context
		// has ended.
		const own = `--proxies "$ORIGIN/vendor.txt" --max-concurrent-leases 1 --probe-url "$ORIGIN/" --allow-destinations 127.0.0.0/8 ` +
			`--site-ca-file "$SITE_CA" -f chromium.yaml -f site.yaml`
		w.crawl(t, own, "puppeteer")
		checkContexts(t, site.take())
	})
	w.run(t, step{command: `sed -i "s/'--mirror', /&'--attr', 'source=metered', /" session.mjs`})
	for _, library := range []string{"Playwright", "Puppeteer", "Crawlee"} {
		t.Run("ABanReplacesAContextOf"+library, func(t *testing.T) {
			before := vendor.Bytes()
			w.crawl(t, "", strings.ToLower(library))
			spent, seen := vendor.Bytes()-before, site.take()
			fmt.Printf("measured: %d pages that share 1 MB cost %d bytes at the vendor in %d contexts of %s\n", crawledPages, spent, len(seen), library)
			checkContexts(t, seen)
			if most := len(seen) * sharedBytes * 3 / 2; int(spent) > most {
				t.Errorf("the vendor counted %d bytes, want at most %d", spent, most)
			}
			w.run(t, noSessions)
		})
	}
	saveBytes := w.take(t, "Save bytes")
	t.Run("RefusedFilesDoNotReachTheVendor", func(t *testing.T) {
		w.run(t, saveBytes...)
		w.run(t, step{command: untilRefused})
		site.take()
		w.run(t, step{command: onePage})
		seen := site.take()
		if want := map[string]int{"app.js": 1, "style.css": 1}; len(seen) != 1 || !maps.Equal(seen[0].files, want) {
			t.Errorf("the site has seen %+v, want one context with the files %v", seen, want)
		}
	})
	t.Run("AnotherBadCertificateIsRejected", func(t *testing.T) {
		w.run(t, step{command: `epx create site demo --host "$HTTPS_ORIGIN" --passthrough --dry-run >site.yaml`}, step{command: untilPassedThrough},
			step{command: "! " + onePage, want: []string{"…", "…net::ERR_CERT_AUTHORITY_INVALID…", "…"}})
	})

	w.run(t, demoSteps(t, root, "Clean up")...)
	if len(w.sections) > 0 {
		t.Errorf("these sections of %s were not run: %q", browserGuide, slices.Sorted(maps.Keys(w.sections)))
	}
}

// abandonSession is a command that uses a session, and then ends its script with the given
// statement. epx forward shares the pipe, so cat ends only after epx forward has ended.
const abandonSession = `! epx run --forward --mirror -- node --input-type=module -e '
  import { execSync } from "node:child_process";
  import { openSession } from "./session.mjs";
  const { proxy } = await openSession();
  execSync("curl -sf --noproxy none.invalid -x " + proxy + " $HTTPS_ORIGIN");
  console.log("leases:", execSync("epx get leases").toString().match(/^.*\b[0-9a-f]{8}-[0-9a-f]{4}-/gm).length);
  %s' 2>&1 | cat`

// noSessions fails if a session of the helper, whose ID is a UUID, still has a lease.
var noSessions = step{command: `leases=$(epx get leases) && ! grep -E '\b[0-9a-f]{8}-[0-9a-f]{4}-' <<<"$leases"`}

const onePage = `epx run --forward --mirror -- node with-playwright.mjs "$HTTPS_ORIGIN/shop/1"`

const (
	// pagesBeforeBan is lower than at the demo, to keep the test short.
	pagesBeforeBan = 5
	// crawledPages is more than two exits can fetch before their bans. The demo's third exit
	// fetches the rest.
	crawledPages = 2*pagesBeforeBan + 2
)

// crawl runs the example of a library with further flags for epx run, and checks that it gets every
// page without a warning.
func (w browserWalk) crawl(t *testing.T, flags, library string) {
	t.Helper()
	command := fmt.Sprintf(`CRAWLEE_LOG_LEVEL=ERROR epx run --forward --mirror %s -- node with-%s.mjs "$HTTPS_ORIGIN"/shop/{1..%d} 2>&1 | cat`,
		flags, library, crawledPages)
	lines, err := w.sh.runFor(t.Context(), command, commandTimeout)
	out := strings.Join(lines, "\n")
	if err != nil {
		t.Fatalf("%s: %v\n%s", command, err, out)
	}

	for n := 1; n <= crawledPages; n++ {
		if !strings.Contains(out, fmt.Sprintf("/shop/%d A product", n)) {
			t.Errorf("page %d is missing:\n%s", n, out)
		}
	}

	if !strings.Contains(out, "moved: rejected") {
		t.Errorf("the script has seen no move:\n%s", out)
	}
	if strings.Contains(out, "without using the gateway") {
		t.Errorf("epx run has not noticed the ports of the contexts:\n%s", out)
	}
}

// checkContexts checks that a crawl has begun with two exits, has replaced each context that moved,
// and has used the cache.
func checkContexts(t *testing.T, seen []*browserContext) {
	t.Helper()
	if len(seen) < 3 {
		t.Fatalf("the site has seen %d contexts, want two and a replacement: %+v", len(seen), seen)
	}

	if seen[0].exit == seen[1].exit {
		t.Errorf("the first two contexts share the exit %s", seen[0].exit)
	}
	for _, c := range seen {
		if c.exit == "127.0.0.1" {
			t.Errorf("a context has bypassed its proxy: %v", c)
		}
		if len(c.pagesAfterMove) > 1 {
			t.Errorf("a context has gone on after its move: %v", c)
		}
		if c.files["app.js"] != 1 || c.files["photo.svg"] != 1 {
			t.Errorf("a context has not fetched the shared files exactly once: %v", c)
		}
	}
}

// These commands wait until the gateway has loaded a changed Site. curl exits with 60 if it does
// not trust a certificate.
const (
	untilRefused       = `until epx run --inspect --attr source=metered -- curl -si --noproxy '' "$HTTPS_ORIGIN/photo.png" | grep -a refused_by_site_rule; do :; done`
	untilPassedThrough = `until epx run --inspect --attr source=metered -- curl -s --noproxy '' "$HTTPS_ORIGIN/shop/0"; [ $? = 60 ]; do :; done`
)

// meteredSite starts a site with shared files, and makes it the shell's HTTPS_ORIGIN. It also adds
// a vendor that counts bytes, which has the attribute source=metered.
func (w browserWalk) meteredSite(t *testing.T) (*sharingSite, *demovendor.Vendor) {
	t.Helper()
	site := &sharingSite{}
	site.take()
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
		step{command: fmt.Sprintf("export HTTPS_ORIGIN=%s SITE_CA='%s'", server.URL, ca)},
		step{command: `epx create site demo --host "$HTTPS_ORIGIN" --banned-text 'is banned' --dry-run >site.yaml`},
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

// browserContext is what the site has seen with one cookie.
type browserContext struct {
	// exit is the address that the cookie was given to. pagesAfterMove are the paths that other
	// addresses have requested with that cookie.
	exit           string
	pagesAfterMove []string
	files          map[string]int
}

func (c *browserContext) String() string { return fmt.Sprintf("%+v", *c) }

// sharingSite serves pages with shared files. It bans an address after pagesBeforeBan pages, and
// ties a cookie to its first address.
type sharingSite struct {
	mu sync.Mutex
	// pages counts the served pages by address. contexts has the contexts by cookie.
	pages    map[string]int
	contexts map[string]*browserContext
	// browsers are the contexts that have fetched a file, in that order. The gateway's own requests
	// fetch none.
	browsers []*browserContext
}

const contextCookie = "context"

func (s *sharingSite) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	name := path.Base(r.URL.Path)
	if name == "favicon.ico" { // Chromium asks for it after an error page, which names no icon.
		http.NotFound(w, r)
		return
	}
	file, shared := sharedFiles[name]
	if !shared {
		s.servePage(w, r)
		return
	}

	s.countFile(r, name)
	var filling strings.Builder
	for filling.Len() < file.size {
		filling.WriteString(rand.Text())
	}

	w.Header().Set("Content-Type", file.contentType)
	w.Header().Set("Cache-Control", "max-age=3600")
	http.ServeContent(w, r, "", time.Unix(1, 0), strings.NewReader(file.start+filling.String()+file.end))
}

func (s *sharingSite) servePage(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	exit, _, _ := net.SplitHostPort(r.RemoteAddr)
	c := s.contextOf(r)
	if c != nil && c.exit != exit {
		c.pagesAfterMove = append(c.pagesAfterMove, r.URL.Path)
		http.Error(w, "This cookie belongs to another address.", http.StatusForbidden)
		return
	}
	if s.pages[exit] >= pagesBeforeBan {
		http.Error(w, "This address is banned.", http.StatusForbidden)
		return
	}

	if r.URL.RawQuery == "" { // The gateway's control requests have a query, and their number varies.
		s.pages[exit]++
	}
	if c == nil {
		id := rand.Text()
		s.contexts[id] = &browserContext{exit: exit, files: map[string]int{}}
		http.SetCookie(w, &http.Cookie{Name: contextCookie, Value: id, Path: "/", Secure: true, HttpOnly: true, SameSite: http.SameSiteLaxMode})
	}

	w.Header().Set("Content-Type", "text/html")
	fmt.Fprint(w, sharingPage)
}

func (s *sharingSite) countFile(r *http.Request, name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := s.contextOf(r)
	if c == nil {
		return
	}
	if len(c.files) == 0 {
		s.browsers = append(s.browsers, c)
	}
	c.files[name]++
}

// contextOf returns nil for a request without a known cookie. The caller holds the lock.
func (s *sharingSite) contextOf(r *http.Request) *browserContext {
	cookie, err := r.Cookie(contextCookie)
	if err != nil {
		return nil
	}
	return s.contexts[cookie.Value]
}

// take returns the contexts of browsers, and makes the site forget them and its bans.
func (s *sharingSite) take() []*browserContext {
	s.mu.Lock()
	defer s.mu.Unlock()
	browsers := s.browsers
	s.pages, s.contexts, s.browsers = map[string]int{}, map[string]*browserContext{}, nil
	return browsers
}
