package gateway_test

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"

	"golang.org/x/net/websocket"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/installed"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

// agentPage tries three hosts in three ways. Its image holds the load event until it has the results.
const agentPage = `<!doctype html><img src="/held"><script>
const fetched = url => fetch(url, {mode: "no-cors"}).then(r => r.text()).then(() => true, () => false);
const shown = url => new Promise(done => Object.assign(new Image(), {onload: () => done(true), onerror: () => done(false), src: url}));
const echoed = url => new Promise(done => Object.assign(new WebSocket(url), {onmessage: () => done(true), onclose: () => done(false)}));
(async () => {
	const reached = [];
	for (const host of ["shop.test", "ads.shop.test", "news.test"]) {
		const tries = {fetch: fetched("https://" + host + "/data"), image: shown("https://" + host + "/image"), socket: echoed("wss://" + host + "/socket")};
		for (const way in tries) if (await tries[way]) reached.push(way + " " + host);
	}
	document.title = reached.join(", ");
	fetch("/done");
})();
</script>`

func serveAgentPage() func(http.ResponseWriter, visit) {
	done := make(chan struct{})
	return func(w http.ResponseWriter, v visit) {
		switch v.URL.Path {
		case "/":
			io.WriteString(w, agentPage)
		case "/image":
			w.Header().Set("Content-Type", "image/svg+xml")
			io.WriteString(w, `<svg xmlns="http://www.w3.org/2000/svg" width="1" height="1"/>`)
		case "/socket":
			websocket.Handler(func(c *websocket.Conn) {
				io.WriteString(c, "hello")
				io.Copy(io.Discard, c)
			}).ServeHTTP(w, v.Request)
		case "/done":
			close(done)
		case "/held":
			select {
			case <-done:
			case <-v.Context().Done():
			}
		}
	}
}

// socksWithoutCredentials is withoutCredentials for SOCKS5. It passes the browser's request on as it is.
func (g inspector) socksWithoutCredentials() string {
	user, password, _ := strings.Cut(g.credentials(""), ":")
	l := servers.TCP(g, func(browser net.Conn) {
		gateway, err := net.Dial("tcp", g.address)
		if err != nil {
			return
		}
		defer gateway.Close()

		fmt.Fprintf(gateway, "\x05\x01\x02\x01%c%s%c%s", len(user), user, len(password), password)
		io.CopyN(io.Discard, gateway, 4)
		io.CopyN(io.Discard, browser, 3)
		io.WriteString(browser, "\x05\x00")
		go func() { io.Copy(browser, gateway); browser.Close() }()
		io.Copy(gateway, browser)
	})
	return l.Addr().String()
}

func TestChromium_ReachesOnlyTheHostsOfItsToken(t *testing.T) {
	tier.Full(t, "it starts a browser for each protocol")
	installed.Need(t, "chromium")

	for name, c := range map[string]struct {
		proxy    func(inspector) string
		protocol string
	}{
		"a tunnel": {func(g inspector) string { return g.withoutCredentials("") }, "HTTP/2.0"},
		"inspect":  {func(g inspector) string { return g.withoutCredentials(",inspect") }, "HTTP/1.1"},
		"mirror":   {func(g inspector) string { return g.withoutCredentials(",mirror") }, "HTTP/2.0"},
		"SOCKS5":   {func(g inspector) string { return "socks5://" + g.socksWithoutCredentials() }, "HTTP/2.0"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newLimitedWeb(t, serveAgentPage())
			g := w.startInspector()
			_, title, _ := strings.Cut(g.load(c.proxy(g), "https://shop.test/"), "<title>")
			title, _, _ = strings.Cut(title, "</title>")
			w.want("what the page has reached", title, "fetch shop.test, image shop.test, socket shop.test")
			w.want("the protocol", w.seen()[0].Proto, c.protocol)
			if i := slices.IndexFunc(w.seen(), func(v visit) bool { return v.Host != "shop.test" }); i >= 0 {
				t.Errorf("%s has got a request", w.seen()[i].Host)
			}
		})
	}
}
