package gateway_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/installed"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

func needChromium(t *testing.T) {
	tier.Full(t, "it starts a browser")
	installed.Need(t, "chromium")
}

// titleOf returns the title of a page once Chromium has loaded it.
func (g inspector) titleOf(parameters, address string) string {
	_, title, _ := strings.Cut(g.load(g.withoutCredentials(parameters), address), "<title>")
	title, _, _ = strings.Cut(title, "</title>")
	return title
}

func imageTags(n int, prefix string) (tags string) {
	for i := range n {
		tags += fmt.Sprintf(`<img src="%s/%d">`, prefix, i)
	}
	return tags
}

func serveImage(w http.ResponseWriter) {
	w.Header().Set("Content-Type", "image/svg+xml")
	io.WriteString(w, `<svg xmlns="http://www.w3.org/2000/svg" width="1" height="1"/>`)
}

func TestChromium_KeepsToSixConnectionsAtNginxWithOnlyHTTP11(t *testing.T) {
	needChromium(t)
	await := together(t, 6)
	backend := httptest.NewServer(http.HandlerFunc(func(rw http.ResponseWriter, req *http.Request) {
		if !strings.HasPrefix(req.URL.Path, "/image/") {
			io.WriteString(rw,
				`<!doctype html><body onload="document.title = [...document.images].filter(i => i.naturalWidth).length">`+
					imageTags(60, "/image"))
			return
		}
		await()
		serveImage(rw)
	}))
	t.Cleanup(backend.Close)

	w := newTLSWeb(t, emptyPage)
	w.runNginx("limit_conn_zone $binary_remote_addr zone=clients:1m; limit_conn clients 10", "", backend.URL)

	// on a busy machine, the second try of a late image would need another connection
	w.setSite(site.Spec{Streaming: true})
	images := w.startInspector().titleOf(",mirror,session=browser", "https://shop.test/")
	w.want("the images, and the connections", fmt.Sprint(images, " ", w.connections.Load()), "60 6")
}

func TestChromium_LeavesPagesBeforeTheirImagesArrive(t *testing.T) {
	needChromium(t)
	const pages, images = 12, 80
	var await [pages]func()
	for n := range await {
		await[n] = together(t, images+1)
	}

	done := make(chan struct{})
	w := newWeb(t, func(rw http.ResponseWriter, v visit) {
		n, _ := strconv.Atoi(v.URL.Query().Get("page"))
		switch {
		case v.URL.Path == "/": // its image shows whether the connection has ended meanwhile
			io.WriteString(rw,
				`<!doctype html><img src="/held" onload="document.title = 'loaded'"><iframe src="/frame"></iframe>`)
		case v.URL.Path == "/held":
			select {
			case <-done:
				serveImage(rw)
			case <-v.Context().Done():
			}
		case n == pages:
			close(done)
		case v.URL.Path == "/frame":
			fmt.Fprintf(rw,
				`<!doctype html><body>%s<script>fetch("/asked?page=%d").then(() => location = "/frame?page=%d")</script>`,
				imageTags(images, fmt.Sprint("/image?page=", n, "&n=")), n, n+1)
		case v.URL.Path == "/asked":
			await[n]()
		case v.URL.Path == "/image":
			await[n]()
			<-v.Context().Done()
		}
	})

	w.addExit("a")
	w.setSite(site.Spec{Streaming: true}) // on a busy machine, the image would be late enough for a second try
	title := w.startInspector().titleOf(",mirror,session=browser", "https://shop.test/")
	w.want("the image that outlasts the pages, and its requests", fmt.Sprint(title, " ", w.count("/held")), "loaded 1")
}

// fetchEach is a page that fetches the paths /0 to /n-1, and puts their contents into its title.
func fetchEach(n int) string {
	return fmt.Sprintf(`<!doctype html><script>
		document.title = [...Array(%d).keys()].map(i => {
			const request = new XMLHttpRequest();
			request.open("GET", "/" + i, false);
			try { request.send(); } catch { return "failed"; }
			return request.status == 200 ? request.responseText : request.status;
		}).join(" ");
	</script>`, n)
}

func TestChromium_GetsOddResponsesAsThroughATunnel(t *testing.T) {
	needChromium(t)
	compare := func(w *web, address string, n int) {
		g := w.startInspector()
		w.Log("through a tunnel:", g.titleOf("", address))
		w.want("with mirror", g.titleOf(",mirror", address), strings.TrimSpace(strings.Repeat("page ", n)))
	}
	t.Run("wrong lengths in HTTP/2", func(t *testing.T) {
		compare(newOddLengthsWeb(t, fetchEach(len(oddLengths))).web, "https://shop.test/", len(oddLengths))
	})
	t.Run("control characters in HTTP/1.1", func(t *testing.T) {
		compare(newOddLinesWeb(t, fetchEach(len(oddLines))), "https://"+rawHost+"/", len(oddLines))
	})
}
