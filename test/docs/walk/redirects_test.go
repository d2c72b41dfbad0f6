package walk

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/run/summary"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/losses"
)

// catalogueSpider yields an item for the start page, and for each page that it links to.
const catalogueSpider = `import scrapy


class Catalogue(scrapy.Spider):
    name = "catalogue"
    start_urls = ["https://www.shop.test/"]

    def parse(self, response):
        yield {"url": response.url}
        yield from response.follow_all(css="a")
`

// scrapyJob is an epx run with Scrapy that has ended.
type scrapyJob struct {
	summary.Document
	// items is how many pages the spider has got.
	items int
}

func readSummary(t *testing.T, dir string) (d summary.Document) {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(dir, "summary.json"))
	if err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(data, &d); err != nil {
		t.Fatal(err)
	}
	return d
}

// crawlWithScrapy runs catalogueSpider with a gateway of the run's own. flags are for epx run, and
// settings for Scrapy.
func crawlWithScrapy(t *testing.T, env []string, site http.HandlerFunc, flags, settings string) scrapyJob {
	t.Helper()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "spider.py"), []byte(catalogueSpider), 0o600); err != nil {
		t.Fatal(err)
	}

	command := fmt.Sprintf("epx run %s --inspect --max-lost 0 --summary-file summary.json %s -- "+
		"scrapy runspider spider.py -L ERROR -s TELNETCONSOLE_ENABLED=0 -O items.jsonl %s || true",
		behindTenExits(t, site), flags, settings)
	notes, err := newShell(t, dir, env).runFor(t.Context(), command, 5*time.Minute)
	t.Log(strings.Join(notes, "\n"))
	if err != nil {
		t.Fatal(err)
	}

	items, err := os.ReadFile(filepath.Join(dir, "items.jsonl"))
	if err != nil {
		t.Fatal(err)
	}
	j := scrapyJob{Document: readSummary(t, dir), items: strings.Count(string(items), "\n")}
	t.Logf("the outcome is %s with %d items", j.Outcome, j.items)
	return j
}

// wantEachMissingPageLost checks a crawl of 60 pages, of which some were redirected to themselves.
func (j scrapyJob) wantEachMissingPageLost(t *testing.T) {
	t.Helper()
	hasOtherCause := slices.ContainsFunc(j.Lost.URLs, func(l losses.Loss) bool { return l.Cause != losses.Redirected })
	if j.Outcome != summary.TooManyLost || len(j.Lost.URLs) != 60-j.items || hasOtherCause {
		t.Errorf("the outcome is %s with %d items, and the losses are %+v", j.Outcome, j.items, j.Lost)
	}
}

func (j scrapyJob) wantSuccess(t *testing.T, items int) {
	t.Helper()
	if j.Outcome != summary.Succeeded || j.items != items {
		t.Errorf("the outcome is %s with %d items, want a success with %d", j.Outcome, j.items, items)
	}
}

func TestRedirects_AJobOfScrapyGetsItsPagesOrFails(t *testing.T) {
	t.Parallel()
	_, env := readerEnvironment(t)
	require(t, "scrapy")
	const all = "--min-pages 60"
	shop := catalogue(59)

	for name, test := range map[string]func(*testing.T){
		"a cookie that is tied to the address": func(t *testing.T) {
			j := crawlWithScrapy(t, env, tyingCookies(shop), all, "")
			j.wantEachMissingPageLost(t)
			if !strings.Contains(strings.Join(j.Messages, "\n"), "use --session") {
				t.Error("the summary suggests no session")
			}
			crawlWithScrapy(t, env, tyingCookies(shop), all+" --session one", "").wantSuccess(t, 60)
		},
		"a loop for three exits": func(t *testing.T) {
			crawlWithScrapy(t, env, loopingExits(3, shop), all, "").wantEachMissingPageLost(t)
		},
		"a loop for all exits, which Scrapy follows": func(t *testing.T) {
			const follow = "-s DUPEFILTER_CLASS=scrapy.dupefilters.BaseDupeFilter"
			j := crawlWithScrapy(t, env, loopingExits(10, shop), all, follow)
			j.wantEachMissingPageLost(t)
			if j.Counts.Pages != 1 || j.Counts.Redirects != j.Counts.Requests-1 {
				t.Errorf("the counts are %+v", j.Counts)
			}
		},
		"a slash that is added": func(t *testing.T) {
			// The 40 items and their 39 redirects would together be enough pages.
			j := crawlWithScrapy(t, env, addingSlashes(catalogue(39)), all, "")
			if j.Outcome != summary.TooFewPages || j.items != 40 {
				t.Errorf("the outcome is %s with %d items", j.Outcome, j.items)
			}
			crawlWithScrapy(t, env, addingSlashes(shop), all, "").wantSuccess(t, 60)
		},
		"signed files with the delay of a new project": func(t *testing.T) {
			const newProject = "-s DOWNLOAD_DELAY=1 -s CONCURRENT_REQUESTS_PER_DOMAIN=1"
			var refusals atomic.Int32
			j := crawlWithScrapy(t, env, signingFiles(&refusals, catalogue(18)), "--min-pages 19", newProject)
			j.wantSuccess(t, 19)
			if refusals.Load() > 3 {
				t.Errorf("the site has refused %d requests", refusals.Load())
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t)
		})
	}
}

// followingRedirects changes the guides' examples, so that they fetch 40 pages at most, and follow
// redirects if their client does not do so by default.
var followingRedirects = strings.NewReplacer(
	"1000", "40", "{1..64}", "{1..4}",
	"curl --no-progress-meter", "curl --location --no-progress-meter",
	"httpx.Client(", "httpx.Client(follow_redirects=True, ",
	"HttpClient.newHttpClient()", "HttpClient.newBuilder().followRedirects(HttpClient.Redirect.NORMAL).build()",
)

// onlyTheShop is a command that writes Sites which refuse a browser's requests for other hosts.
const onlyTheShop = `{ epx create site others --host '*' --refuse all --dry-run; echo ---
  epx create site shop --host shop.test --dry-run; } > sites.yaml`

// TestRedirects_AHealthyJobOfEveryClientLosesNothing runs the guides' examples with epx serve. Their
// first URL is redirected to itself, and each URL without a slash at its end to one with a slash.
func TestRedirects_AHealthyJobOfEveryClientLosesNothing(t *testing.T) {
	root, env := readerEnvironment(t)
	require(t, "curl", "scrapy", "node", "npm", "ps", "java", "chromium", "chromedriver", "aria2c", "yt-dlp", "php", python)

	clients := installClients(t)
	chromium, _ := exec.LookPath("chromium")
	wrapper := filepath.Join(clients.dir, "chromium")
	if err := os.WriteFile(wrapper, fmt.Appendf(nil, localChromium, chromium), 0o755); err != nil {
		t.Fatal(err)
	}

	t.Cleanup(func() { destroyLeftovers(t, root, clients.dir) })

	sh := newShell(t, clients.dir, env)
	run := func(t *testing.T, commands ...string) {
		t.Helper()
		for _, command := range commands {
			step{command: command, limit: 5 * time.Minute}.check(t, sh, t.Name())
		}
	}

	site := greetingOnce(addingSlashes(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/video/" {
			w.Header().Set("Content-Type", "video/mp4")
		}
		fmt.Fprintln(w, "<html><body>This is", r.URL.Path)
	}))

	run(t, clients.use, "export CHROMIUM='"+wrapper+"' EPX_DATA_DIR=$(mktemp -d)", onlyTheShop,
		"epx serve --detach -f sites.yaml --listen 127.0.0.1:0 --api-listen 127.0.0.1:0 --console-listen 127.0.0.1:0 "+
			behindTenExits(t, site))
	defer run(t, "epx down --destroy")

	for name, example := range examplesOfAllClients(t, root) {
		t.Run(name, func(t *testing.T) {
			if name == "curl_cffi" {
				run(t, "path=$PATH", useCurlCffi(t, root).command)
				defer run(t, "PATH=$path")
			}
			host := strings.NewReplacer("_", "-", " ", "-").Replace(strings.ToLower(name))
			dir := filepath.Join(clients.dir, host) // Node.js finds its packages in the parent.
			run(t, fmt.Sprintf("mkdir '%[1]s' && cd '%[1]s'", dir), "export HTTPS_ORIGIN=https://"+host+".shop.test")

			job := fmt.Sprintf("epx run --max-lost 0 --min-pages %d --summary-file summary.json ", example.pages)
			for _, st := range example.steps {
				run(t, strings.Replace(followingRedirects.Replace(st.command), "epx run ", job, 1))
			}

			if d := readSummary(t, dir); d.Outcome != summary.Succeeded || d.Counts.Redirects < example.pages {
				t.Errorf("the outcome is %s, and the counts are %+v", d.Outcome, d.Counts)
			}
		})
	}
}

// clientExample has the commands that fetch some pages of $HTTPS_ORIGIN with one client.
type clientExample struct {
	steps []step
	pages int64
}

func examplesOfAllClients(t *testing.T, root string) map[string]clientExample {
	t.Helper()
	clients, browsers := sectionsOf(t, filepath.Join(root, clientGuide)), sectionsOf(t, filepath.Join(root, browserGuide))
	inBrowser := func(heading string, pages int64) clientExample {
		return clientExample{slices.Concat(browsers["A session for each context"][:1], browsers[heading]), pages}
	}
	other := func(command string) clientExample {
		return clientExample{[]step{{command: "epx run --inspect -- " + command}}, 1}
	}

	examples := map[string]clientExample{
		"Java":                    {clients["Java"], 1},
		"Playwright":              inBrowser("Playwright", 4),
		"Puppeteer":               inBrowser("Puppeteer", 1),
		"Selenium":                inBrowser("Selenium", 1),
		"Crawlee with Playwright": inBrowser("Crawlee", 1),
		"aria2":                   other(`sh -c 'aria2c --ca-certificate="$EGRESS_CA_FILE" -o page "$HTTPS_ORIGIN/page"'`),
		"yt-dlp":                  other(`yt-dlp --compat-options no-certifi --no-cache-dir -o video "$HTTPS_ORIGIN/video"`),
		"PHP": other(`php -r '$c = curl_init($argv[1]); curl_setopt($c, CURLOPT_FOLLOWLOCATION, true); curl_exec($c);' ` +
			`"$HTTPS_ORIGIN/page"`),
	}
	for _, heading := range []string{"curl", "requests", "httpx", "aiohttp", "curl_cffi", "Scrapy", "Node", "Crawlee", "Go"} {
		examples[heading] = clientExample{clients[heading], 40}
	}
	return examples
}
