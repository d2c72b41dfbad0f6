package gateway_test

import (
	"crypto/sha256"
	"crypto/tls"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	framing "golang.org/x/net/http2"
	clocktesting "k8s.io/utils/clock/testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/installed"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

// awaitWindow reads frames until the window of a stream has grown by at least n, and reports false
// if the connection ends first.
func (f frames) awaitWindow(id uint32, n int) bool {
	for n > 0 {
		frame, err := f.ReadFrame()
		if err != nil {
			return false
		}
		if update, is := frame.(*framing.WindowUpdateFrame); is && update.StreamID == id {
			n -= int(update.Increment)
		}
	}
	return true
}

// curl 8 and httpx open the window of each stream after its request.
func TestStreams_TheSiteGetsEachWindowThatTheClientGrants(t *testing.T) {
	const window = 10 << 20
	granted := make(chan bool, 2)
	w := newFrameWeb(t, func(site frames, request *framing.MetaHeadersFrame, _ string) {
		granted <- site.awaitWindow(request.StreamID, window)
		site.headers(request.StreamID, false, ":status", "200")
		granted <- site.awaitWindow(request.StreamID, window)
		site.WriteData(request.StreamID, true, nil)
	})
	c := w.startInspector().openFrames(",mirror")
	c.ask(1, http.MethodGet, "/")

	for range 2 {
		c.WriteWindowUpdate(1, window)
		w.want("the site has the window", fmt.Sprint(eventually.Receive(t, "the window", granted)), "true")
	}
	w.want("the response", c.next(), "200 ")
}

func TestStreams_ADistantClientGetsTheWindowForItsUploadAtOnce(t *testing.T) {
	w := newWeb(t, holdOpen(make(chan struct{}, 1), nil, echoExit))
	w.addExit("a")
	g, clock := w.startInspector(), clocktesting.NewFakeClock(time.Now())
	g.server, g.address, _ = w.serve(forwardproxy.Config{Backend: g.Gateway, Clock: clock})
	conn := tls.Client(g.connect("shop.test", ",mirror").Conn, &tls.Config{
		ServerName: "shop.test", RootCAs: w.trusted, NextProtos: []string{"h2"},
		VerifyConnection: func(tls.ConnectionState) error {
			clock.Step(150 * time.Millisecond)
			return nil
		},
	})
	io.WriteString(conn, framing.ClientPreface)

	c := newFrames(conn)
	c.WriteSettings()
	c.ask(1, http.MethodPost, "/open", "content-length", fmt.Sprint(10<<20))
	for range 3 {
		c.WriteData(1, false, make([]byte, 16<<10))
	}
	w.want("the client may send all", fmt.Sprint(c.awaitWindow(1, 10<<20-128<<10)), "true")
}

func TestStreams_AClientThatPausesItsDownloadSharesNoConnectionWithAnother(t *testing.T) {
	const size = 24 << 20
	arrived, release := make(chan struct{}), make(chan struct{})
	w := newWeb(t, holdOpen(arrived, release, func(rw http.ResponseWriter, _ visit) {
		arrived <- struct{}{}
		rw.Write(make([]byte, size))
	}))
	w.addExit("a")

	g, window := w.startInspector(), framing.Setting{ID: framing.SettingInitialWindowSize, Val: 1 << 30}
	listener, downloader := g.openFrames(",mirror,session=s", window), g.openFrames(",mirror,session=s", window)
	listener.WriteWindowUpdate(0, 1<<30)
	downloader.WriteWindowUpdate(0, 1<<30)
	listener.ask(1, http.MethodGet, "/open")
	<-arrived
	downloader.ask(1, http.MethodGet, "/download")
	<-arrived
	close(release)
	w.want("the other client's response", listener.next(), "200 a")
	w.want("the download", fmt.Sprint(len(downloader.next())-len("200 ")), fmt.Sprint(size))
	w.want("connections to the site", fmt.Sprint(w.connections.Load()), "2")
}

func TestStreams_AnUploadThatTheSiteRefusesHalfwayIsSentAgain(t *testing.T) {
	t.Parallel()
	content := make([]byte, 1_200_000)
	rand.NewChaCha8([32]byte{}).Read(content)
	for name, length := range map[string]int64{"a known length": int64(len(content)), "an unknown length": -1} {
		t.Run(name, func(t *testing.T) {
			var tries atomic.Int32
			w := newFrameWeb(t, func(site frames, request *framing.MetaHeadersFrame, _ string) {
				id, body := request.StreamID, []byte{}
				site.WriteWindowUpdate(0, 8<<20)
				site.WriteWindowUpdate(id, 8<<20)
				refuseAt := []int{1 << 20, 50_000, 1 << 30}[tries.Add(1)-1]
				for frame, err := site.ReadFrame(); err == nil; frame, err = site.ReadFrame() {
					data, is := frame.(*framing.DataFrame)
					if !is || data.StreamID != id {
						continue
					}

					body = append(body, data.Data()...)
					if len(body) >= refuseAt {
						site.WriteGoAway(0, framing.ErrCodeNo, nil)
						return
					}
					if data.StreamEnded() {
						site.headers(id, true, ":status", "200", "sum", fmt.Sprintf("%x", sha256.Sum256(body)))
						return
					}
				}
			})

			// The client cannot send such a body again by itself.
			req, _ := http.NewRequest(http.MethodPost, "https://shop.test/",
				io.MultiReader(strings.NewReader(string(content))))
			req.ContentLength = length
			resp, err := w.startInspector().crawler(",mirror").Do(req)
			w.must(err)
			defer resp.Body.Close()
			w.want("what the site has got", resp.Header.Get("Sum"), fmt.Sprintf("%x", sha256.Sum256(content)))
		})
	}
}

// together returns a function that blocks until it has been called n times, or until the test ends.
func together(t *testing.T, n int32) func() {
	var calls atomic.Int32
	all := make(chan struct{})
	return func() {
		if calls.Add(1) == n {
			close(all)
		}
		select {
		case <-all:
		case <-t.Context().Done():
		}
	}
}

// Java fails each request beyond the limit of the gateway, and Go's server, which Caddy uses,
// allows 250.
func TestStreams_AConnectionCarriesMoreThanTheSiteAllowsOnOne(t *testing.T) {
	const streams = 400
	await := together(t, streams)
	w := newWeb(t, func(http.ResponseWriter, visit) { await() })
	w.addExit("a")
	c := w.startInspector().openFrames(",mirror")
	for n := range uint32(streams) {
		c.ask(2*n+1, http.MethodGet, "/")
	}

	for n := range streams {
		if response := c.next(); response != "200 " {
			t.Fatalf("response %d is %q", n, response)
		}
	}

	if n := w.connections.Load(); n > 10 { // a new connection takes 100 until the site has stated its limit
		t.Errorf("the site has got %d connections", n)
	}
}

const javaBurst = `import java.net.*; import java.net.http.*; import java.security.cert.X509Certificate; import java.util.stream.*; import javax.net.ssl.*;
class Burst implements X509TrustManager {
	public void checkClientTrusted(X509Certificate[] chain, String kind) {}
	public void checkServerTrusted(X509Certificate[] chain, String kind) {}
	public X509Certificate[] getAcceptedIssuers() { return new X509Certificate[0]; }
	static HttpRequest get(String path) { return HttpRequest.newBuilder(URI.create("https://shop.test" + path)).build(); }
	public static void main(String[] proxy) throws Exception {
		var tls = SSLContext.getInstance("TLS");
		tls.init(null, new TrustManager[] {new Burst()}, null);
		var client = HttpClient.newBuilder().sslContext(tls).proxy(ProxySelector.of(new InetSocketAddress(proxy[0], Integer.parseInt(proxy[1])))).build();
		client.send(get("/"), HttpResponse.BodyHandlers.discarding());
		var all = IntStream.range(0, 200).mapToObj(n -> client.sendAsync(get("/burst"), HttpResponse.BodyHandlers.discarding())).collect(Collectors.toList());
		for (var response : all) response.exceptionally(e -> { System.out.print(e); Runtime.getRuntime().halt(1); return null; });
		System.out.print(all.stream().filter(response -> response.join().statusCode() == 200).count());
	}
}`

func TestStreams_JavaSends200RequestsAtOnce(t *testing.T) {
	tier.Full(t, "it compiles a Java program")
	installed.Need(t, "javac")

	await := together(t, 200)
	w := newWeb(t, func(_ http.ResponseWriter, v visit) {
		if v.URL.Path == "/burst" {
			await()
		}
	})
	w.addExit("a")

	host, port, _ := strings.Cut(w.startInspector().withoutCredentials(",mirror"), ":")
	source := filepath.Join(t.TempDir(), "Burst.java")
	w.must(os.WriteFile(source, []byte(javaBurst), 0o600))
	java := exec.CommandContext(t.Context(), "java", source, host, port)
	java.Stderr = t.Output()
	pages, _ := java.Output()
	w.want("the pages", string(pages), "200")
}

func TestStreams_OnlyABrowserIsKeptToSixConnectionsWithHTTP11(t *testing.T) {
	t.Parallel()
	const requests = 30
	for name, c := range map[string]struct {
		purpose     string
		connections int32
	}{
		"a browser's images":                         {"image", 6},
		"pages of a library that imitates a browser": {"document", requests},
		"another client":                             {"", requests},
	} {
		t.Run(name, func(t *testing.T) {
			await := together(t, c.connections)
			w := newRawWeb(t, func(r rawRequest) bool {
				if r.Method == http.MethodGet {
					await()
				}
				return r.reply("")
			})
			client := w.startInspector().crawler(",mirror")
			client.do(http.MethodHead, "https://"+rawHost, nil) // so that the client uses one connection
			if c.purpose != "" {
				client.header.Set("Sec-Fetch-Dest", c.purpose)
			}

			client.getAtOnce(requests, "https://"+rawHost)
			if n := w.connections.Load(); n > c.connections+1 {
				// the first request may not have returned its connection in time
				t.Errorf("the site has got %d connections", n)
			}
		})
	}

	t.Run("a browser's images over HTTP/2", func(t *testing.T) {
		await := together(t, requests)
		w := newWeb(t, func(http.ResponseWriter, visit) { await() })
		w.addExit("a")
		c := w.startInspector().openFrames(",mirror")
		for n := range uint32(requests) {
			c.ask(2*n+1, http.MethodGet, "/", "sec-fetch-dest", "image")
		}
		w.want("a response, once all requests have arrived", c.next(), "200 ")
	})
}

func TestStreams_RequestsConnectTogetherToASiteThatHasOnlyHTTP11(t *testing.T) {
	const images = 3
	w := newRawWeb(t, func(r rawRequest) bool {
		io.WriteString(r.conn, "HTTP/1.1 200 OK\r\nContent-Length: 0\r\nConnection: close\r\n\r\n")
		return false
	})

	await := together(t, images)
	w.intercept("a", func(n int, _ net.Conn) bool {
		if n > 1 {
			await()
		}
		return false
	})

	g, _ := w.startStoppedInspector(func(o *gateway.Options) { o.DialTimeout = time.Hour })
	browser := g.crawler(",mirror")
	browser.getAtOnce(1, "https://"+rawHost)
	browser.getAtOnce(images, "https://"+rawHost)
}

// Together, the browsers have more connections than a proxy keeps of those that a broad crawl has
// used once.
func TestStreams_BrowsersKeepTheirConnectionsForTheNextPage(t *testing.T) {
	const browsers, images = 20, 6
	var await atomic.Pointer[func()]
	w := newRawWeb(t, func(r rawRequest) bool {
		if strings.HasPrefix(r.head, "GET /image ") {
			(*await.Load())()
		}
		return r.reply("")
	})
	w.setSite(site.Spec{Hosts: []string{rawHost}, MaxTries: 1}) // so that the gateway sends no request of its own

	g, _ := w.startStoppedInspector()
	var all []*crawler
	for n := range browsers {
		browser := g.crawler(fmt.Sprint(",mirror,session=s", n))
		browser.do(http.MethodHead, "https://"+rawHost, nil) // so that the client uses one connection
		browser.header.Set("Sec-Fetch-Dest", "image")
		all = append(all, browser)
	}

	loadPages := func() int32 {
		for _, browser := range all {
			await.Store(new(together(t, images)))
			browser.getAtOnce(images, "https://"+rawHost+"/image")
		}
		return w.connections.Load()
	}
	if first, second := loadPages(), loadPages(); second != first {
		t.Errorf("the second pages have opened %d connections", second-first)
	}
}

func (c *crawler) getAtOnce(n int, address string) {
	var all sync.WaitGroup
	for range n {
		all.Go(func() {
			if got := c.get(address); got.StatusCode != http.StatusOK {
				c.t.Errorf("%s: got %v", address, got)
			}
		})
	}
	all.Wait()
}
