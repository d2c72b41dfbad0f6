//go:build unix

package cli

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
)

// respondWithRedirects adds a slash to each item. It redirects any other URL to itself, unless the
// request has the cookie that the redirect sets.
func respondWithRedirects(w http.ResponseWriter, r *http.Request) {
	switch isItem := strings.HasPrefix(r.URL.Path, "/item/"); {
	case isItem && !strings.HasSuffix(r.URL.Path, "/"):
		http.Redirect(w, r, r.URL.Path+"/", http.StatusMovedPermanently)
	case !isItem && len(r.Cookies()) == 0:
		http.SetCookie(w, &http.Cookie{Name: "visitor", Value: "1"})
		http.Redirect(w, r, r.URL.RequestURI(), http.StatusFound)
	}
}

// loopingSite redirects every URL to itself for a client that has asked for an ID above 40.
// User-Agent tells the clients apart.
func loopingSite() http.HandlerFunc {
	var blocked sync.Map
	return func(w http.ResponseWriter, r *http.Request) {
		id, _ := strconv.Atoi(r.FormValue("id"))
		if id > 40 {
			blocked.Store(r.UserAgent(), true)
		}

		if _, isBlocked := blocked.Load(r.UserAgent()); isBlocked {
			http.Redirect(w, r, r.URL.RequestURI(), http.StatusFound)
			return
		}
		fmt.Fprintf(w, "<html><body>%s</body></html>", strings.Repeat("<p>A fine product.</p>", 100+id))
	}
}

// redirectCases returns crawls with curl. Package test/docs/walk has such crawls with Scrapy.
func redirectCases() map[string]runCase {
	const lost = exit.TooManyLost
	return map[string]runCase{
		"half a crawl with redirects": {
			script: "curl -sL 'https://moved.test/item/[1-2]'", flags: "--max-lost 0 --min-pages 4",
			code: lost, counts: "4 0 0",
			says: "(?s)2 responses were redirects.*2 pages through the gateway apart from 2 redirects",
		},
		"a whole crawl with redirects": {
			script: "curl -sL -b '' 'https://moved.test/{start,item/1}'; curl -s -d a=1 https://moved.test/form",
			flags:  "--max-lost 0 --min-pages 2", counts: "4 0 0", says: "3 responses were redirects",
		},
		"redirects to the same URL": {
			script: "curl -s -b visitor=1 https://moved.test/start; curl -sL --max-redirs 1 'https://moved.test/?page=[1-3]'; true",
			flags:  "--max-lost 0", code: lost, counts: "1 3 0",
			says: `(?s)\(redirected, 302\).*3 URLs ended with a redirect to themselves; .* use --session`,
		},
		// The Locations differ only in their queries, so the gateway can also take them for an
		// unknown block page. They must not count twice then.
		"a loop that begins in mid-crawl": {
			script: `curl -s -A "crawler $$" 'https://looping.test/item?id=[1-100]'`, flags: "--max-lost 0",
			code: lost, counts: "40 60 0", says: "60 URLs are lost",
		},
	}
}
