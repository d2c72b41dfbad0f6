//go:build unix

package cli

import (
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
)

// respondWithLogin redirects everything but robots.txt to its login. Below /next, the query of the
// login names the page. Below /short, each URL leads to an item of its own.
func respondWithLogin(w http.ResponseWriter, r *http.Request) {
	switch path := r.URL.Path; {
	case path == "/robots.txt", path == "/login", path == "/item":
	case strings.HasPrefix(path, "/next/"):
		http.Redirect(w, r, "/login?next="+url.QueryEscape(path), http.StatusFound)
	case strings.HasPrefix(path, "/short/"):
		http.Redirect(w, r, fmt.Sprint("/item?id=", numberOf(r)), http.StatusFound)
	default:
		http.Redirect(w, r, "/login", http.StatusFound)
	}
}

// respondWithEvents sends as many events as the path says, and then keeps the stream open.
func respondWithEvents(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "text/event-stream")
	io.WriteString(w, strings.Repeat("data: news\n\n", numberOf(r)))
	w.(http.Flusher).Flush()
	<-r.Context().Done()
}

// respondWithFile responds to any range as nginx does to one that begins at the end of the file.
func respondWithFile(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "text/html")
	if r.Header.Get("Range") != "" {
		w.WriteHeader(http.StatusRequestedRangeNotSatisfiable)
		io.WriteString(w, "<html><title>416 Requested Range Not Satisfiable</title></html>")
		return
	}
	fmt.Fprintf(w, "<html><title>File %d</title>%s</html>", numberOf(r), strings.Repeat("<p>A fine text.</p>", 100))
}

// leaveAfter is a script that closes an event stream once it has got a line that matches pattern.
func leaveAfter(pattern, curlArguments string) string {
	return `d=$(mktemp -d -p "$HOME"); mkfifo $d/out; curl -sN ` + curlArguments + ` >$d/out &
grep -q '` + pattern + `' $d/out; kill $!; wait`
}

// ruinedCases returns crawls that lose no URL and are still ruined, and good ones that resemble them.
func ruinedCases() map[string]runCase {
	const lost, noPage = exit.TooManyLost, "has got 0 pages through the gateway"
	return map[string]runCase{
		"no request": {
			script: "true", flags: "--max-lost 0", code: lost, counts: "0 0 0",
			says: "(?s)without using the gateway.*" + noPage + ".*--min-pages 0",
		},
		"no request with --min-pages 0": {script: "true", flags: "--max-lost 0 --min-pages 0", counts: "0 0 0"},
		"only 400 after robots.txt": {
			script: "curl -s https://shop.test/robots.txt 'https://shop.test/[1-5]?status=400'",
			flags:  "--max-lost 0", code: lost, counts: "1 0 0",
			says: "(?s)1 page, 0 blocked, 0 failed, 5 other responses.*" + noPage + " apart from 5 with a 4xx status and robots.txt",
		},
		"only redirects to a login": {
			script: "curl -s 'https://login.test/[1-12]'", flags: "--max-lost 0", code: lost, counts: "12 0 0",
			says: noPage + " apart from 12 redirects",
		},
		"only followed redirects to a login": {
			script: "curl -sL 'https://login.test/[1-12]'", flags: "--max-lost 0", code: lost, counts: "24 0 0",
			says: noPage + " apart from 12 redirects and a page to which many URLs lead",
		},
		"only followed redirects to a login that names the page": {
			script: "curl -sL 'https://login.test/next/[1-12]'", flags: "--max-lost 0", code: lost, counts: "24 0 0",
		},
		"short links to one path": {
			script: "curl -sL 'https://login.test/short/[1-12]'", flags: "--max-lost 0", counts: "24 0 0",
		},
		"only 403 in tunnels that are not inspected": {
			script: "curl -sk 'https://opaque.test/[1-3]?status=403'", flags: "--max-lost 0", code: lost,
			counts: "0 0 0", says: noPage,
		},
		"only an upload after 400": {
			script: "curl -s 'https://shop.test/?status=400'; curl -s -X PUT -d items https://store.test/feed",
			flags:  "--max-lost 0", code: lost, counts: "1 0 0", says: noPage + " .* and uploads",
		},
		"an event stream that the client closes": {
			script: leaveAfter("^data", "--http1.1 https://events.test/3") + "\n" + leaveAfter("^data", "https://events.test/4"),
			flags:  "--max-lost 0 --min-pages 2", counts: "2 0 0",
		},
		"an event stream without events": {
			script: leaveAfter("event-stream", "--http1.1 -D - https://events.test/0"),
			flags:  "--max-lost 0", code: lost, counts: "0 1 0",
		},
		"files that are already whole": {
			script: "curl -s 'https://files.test/[1-40]'; curl -s -r 2000- 'https://files.test/[1-80]'",
			flags:  "--max-lost 0 --min-pages 120", counts: "120 0 0",
		},
		"416 without a range": {
			script: "curl -s 'https://shop.test/?status=416'", flags: "--max-lost 0", code: lost, counts: "0 0 0",
		},
	}
}
