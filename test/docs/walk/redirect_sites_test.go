package walk

import (
	"context"
	"crypto/x509"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/selfsigned"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
)

// behindTenExits serves site over HTTPS under every name below shop.test, behind ten proxies with
// the addresses 127.0.82.1 to 127.0.82.10. The proxies reach only that site and their probe URL. It
// returns the flags that give a gateway those proxies.
func behindTenExits(t *testing.T, site http.HandlerFunc) (flags string) {
	t.Helper()
	signed := selfsigned.New(x509.Certificate{DNSNames: []string{"*.shop.test"}})
	web := servers.Unstarted(t, servers.AnyPort, site)
	web.TLS = signed.Config()
	web.Config.ErrorLog = log.New(io.Discard, "", 0) // Browsers abandon spare connections.
	web.StartTLS()
	probed := strings.TrimPrefix(servers.Site(t, servers.AnyPort, servers.EchoExit), "http://")

	var list strings.Builder
	for n := range byte(10) {
		exit := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 82, n+1)}}
		listener := servers.Listen(t, servers.AnyPort)
		servers.Proxy(t, listener, forwardproxy.Config{
			Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
				switch {
				case strings.HasSuffix(address, ".shop.test:443"):
					return exit.DialContext(ctx, network, web.Listener.Addr().String())
				case address == "probe.test:80":
					return exit.DialContext(ctx, network, probed)
				}
				return nil, syscall.ECONNREFUSED
			},
		})
		fmt.Fprintln(&list, listener.Addr())
	}

	dir := t.TempDir()
	for name, content := range map[string]string{"list.txt": list.String(), "site.crt": string(signed.PEM)} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return fmt.Sprintf("--proxies '%[1]s/list.txt' --site-ca-file '%[1]s/site.crt' --probe-url http://probe.test/", dir)
}

// catalogue responds with the page of an item, or to "/" with links to that many items.
func catalogue(items int) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/html")
		fmt.Fprintf(w, "<html><title>%[1]s</title><body><p>This is %[1]s.</p>", r.URL.Path)
		if r.URL.Path == "/" {
			for n := range items {
				fmt.Fprintf(w, `<a href="/item/%d">An item</a>`, n)
			}
		}
	}
}

// tyingCookies redirects each request to itself, unless it has the cookie for its address.
func tyingCookies(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if cookie, _ := r.Cookie("address"); cookie != nil && cookie.Value == servers.ExitOf(r) {
			next(w, r)
			return
		}
		http.SetCookie(w, &http.Cookie{Name: "address", Value: servers.ExitOf(r), Path: "/"})
		http.Redirect(w, r, r.URL.RequestURI(), http.StatusFound)
	}
}

// loopingExits makes a redirect loop for the given number of exits, beginning with the first. It
// redirects each of their requests for an item to its own URL.
func loopingExits(exits byte, next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/" && net.ParseIP(servers.ExitOf(r)).To4()[3] <= exits {
			http.Redirect(w, r, r.URL.RequestURI(), http.StatusFound)
			return
		}
		next(w, r)
	}
}

// addingSlashes redirects each URL that does not end with a slash.
func addingSlashes(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if !strings.HasSuffix(r.URL.Path, "/") {
			http.Redirect(w, r, r.URL.Path+"/", http.StatusMovedPermanently)
			return
		}
		next(w, r)
	}
}

// signingFiles redirects each item to a file that only the same address may fetch, and counts the
// requests that it refuses.
func signingFiles(refusals *atomic.Int32, next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		item, isItem := strings.CutPrefix(r.URL.Path, "/item/")
		switch {
		case isItem:
			http.Redirect(w, r, "/file/"+item+"?for="+servers.ExitOf(r), http.StatusFound)
		case r.URL.Path != "/" && r.URL.Query().Get("for") != servers.ExitOf(r):
			refusals.Add(1)
			w.WriteHeader(http.StatusForbidden)
		default:
			next(w, r)
		}
	}
}

// greetingOnce redirects the first request for each host to itself, and sets a cookie. It does not
// ask for the cookie, because several clients keep none.
func greetingOnce(next http.HandlerFunc) http.HandlerFunc {
	var greeted sync.Map
	return func(w http.ResponseWriter, r *http.Request) {
		if _, isKnown := greeted.LoadOrStore(r.Host, true); isKnown {
			next(w, r)
			return
		}
		http.SetCookie(w, &http.Cookie{Name: "visitor", Value: "1", Path: "/"})
		http.Redirect(w, r, r.URL.RequestURI(), http.StatusFound)
	}
}
