package gateway_test

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptrace"
	"net/textproto"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/installed"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

func echoProtocol(w http.ResponseWriter, v visit) { io.WriteString(w, v.Proto) }

// protocols returns the HTTP versions that the client and the site have spoken.
func (c *crawler) protocols(address string) string {
	got := c.get(address)
	return got.Proto + " " + got.body
}

func TestStreams_OnlyMirrorSpeaksHTTP2(t *testing.T) {
	w := newWeb(t, echoProtocol)
	w.addExit("a")
	w.addExit("foreign", func(p *fleet.Proxy) { p.Key.Namespace = "other" })
	w.setSite(site.Spec{Mirror: true})
	g := w.startInspector()
	w.want("the word", g.crawler(",mirror").protocols("https://news.test/"), "HTTP/2.0 HTTP/2.0")
	w.want("inspect alone", g.crawler("").protocols("https://news.test/"), "HTTP/1.1 HTTP/1.1")
	w.want("a Site", g.crawler(",name=a").protocols("/"), "HTTP/2.0 HTTP/2.0")
	w.want("the Site of another namespace", g.crawler(",name=foreign").protocols("/"), "HTTP/1.1 HTTP/1.1")

	both := g.crawler("")
	// The exits need not take turns, because a request can still count as load when its client has
	// the response.
	for _, want := range []string{"HTTP/2.0 HTTP/1.1", "HTTP/2.0 HTTP/2.0"} {
		eventually.True(t, "an exit of each namespace serves the client: "+want, func() bool {
			return both.protocols("/") == want
		})
	}
}

// Crawlee first asks which version the server prefers, and then offers only that one.
func TestStreams_MirrorRetriesForAClientThatOffersOnlyHTTP2(t *testing.T) {
	var visits atomic.Int32
	w := newWeb(t, func(rw http.ResponseWriter, v visit) {
		if visits.Add(1) == 1 {
			rw.WriteHeader(http.StatusBadGateway)
		}
		echoProtocol(rw, v)
	})
	w.addExit("a")

	c := w.startInspector().crawler(",mirror")
	transport := c.Transport.(*http.Transport)
	transport.Protocols = new(http.Protocols)
	transport.Protocols.SetHTTP2(true)
	got := c.get("/")
	w.want("the versions", got.Proto+" "+got.body, "HTTP/2.0 HTTP/2.0")
	w.want("the status and the tries", got.String(), "200 2")
}

// versionsOfSites runs f against a site that speaks HTTP/2, and against one that the gateway must
// translate for.
func versionsOfSites(t *testing.T, respond func(http.ResponseWriter, visit), f func(*web, *crawler)) {
	for name, parameters := range map[string]string{"HTTP/2": ",mirror,name=a", "HTTP/1.1": ""} {
		t.Run(name, func(t *testing.T) {
			w := newWeb(t, respond)
			w.addExit("a")

			// The Site makes the client speak HTTP/2, but its own exit is never used.
			w.addExit("unused", func(p *fleet.Proxy) { p.Key.Namespace = "other"; p.Tier = 1 })
			w.setSite(site.Spec{Namespace: "other", Mirror: true, BarredTiers: policy.Above(0)})
			f(w, w.startInspector().crawler(parameters))
			for _, v := range w.seen() {
				w.want("the site's protocol", strings.TrimSuffix(v.Proto, ".0"), name)
			}
		})
	}
}

func TestStreams_CarryBodiesOfAnySizeInBothDirections(t *testing.T) {
	t.Parallel()
	echo := func(w http.ResponseWriter, v visit) {
		body, _ := io.ReadAll(v.Body)
		if v.ContentLength >= 0 {
			w.Header().Set("Content-Length", fmt.Sprint(len(body)))
		}
		w.Write(body)
	}

	largest := 5 << 20
	if tier.Race { // on a busy machine, the full size would take longer than a crawler waits
		largest /= 4
	}
	versionsOfSites(t, echo, func(w *web, c *crawler) {
		var running sync.WaitGroup
		for i, size := range []int{0, 1, 16 << 10, 32<<10 + 1, 65535, 65536, 200_000, largest} {
			content := make([]byte, size)
			rand.NewChaCha8([32]byte{byte(i)}).Read(content)
			for _, body := range []io.Reader{bytes.NewReader(content), io.MultiReader(bytes.NewReader(content))} {
				running.Go(func() {
					got := c.do(http.MethodPost, "/", body)
					if got.ProtoMajor != 2 || sha256.Sum256([]byte(got.body)) != sha256.Sum256(content) {
						w.Errorf("%d bytes came back as %d with %s %v", size, len(got.body), got.Proto, got)
					}
				})
			}
		}
		running.Wait()
	})
}

func TestStreams_CarryTrailersHintsAndCookies(t *testing.T) {
	t.Parallel()
	respond := func(w http.ResponseWriter, v visit) {
		io.Copy(io.Discard, v.Body)
		w.Header().Set("Link", "</a.css>; rel=preload")
		w.WriteHeader(http.StatusEarlyHints)
		w.Header().Set("Trailer", "Checksum")
		fmt.Fprint(w, v.Host, v.Header["Cookie"], v.Trailer.Get("Signature"))
		w.Header().Set("Checksum", "sum")
	}
	versionsOfSites(t, respond, func(w *web, c *crawler) {
		var hint string
		ctx := httptrace.WithClientTrace(w.Context(),
			&httptrace.ClientTrace{Got1xxResponse: func(code int, h textproto.MIMEHeader) error {
				hint = fmt.Sprint(code, h["Link"])
				return nil
			}})
		req, _ := http.NewRequestWithContext(ctx, http.MethodPut,
			"https://shop.test/", io.MultiReader(strings.NewReader("x")))
		req.Header.Set("Cookie", "a=1; b=2")
		req.Trailer = http.Header{"Signature": {"signed"}}

		resp, err := c.Do(req)
		w.must(err)
		defer resp.Body.Close()
		w.want("the request", text(resp), "shop.test[a=1; b=2]signed")
		w.want("the hint and the trailer", hint+resp.Trailer.Get("Checksum"), "103 [</a.css>; rel=preload]sum")
	})
}

// As in gRPC, each side waits for the other's message while its own body is open.
func TestStreams_CarryAConversation(t *testing.T) {
	w := newWeb(t, func(rw http.ResponseWriter, v visit) {
		for lines := bufio.NewScanner(v.Body); lines.Scan(); http.NewResponseController(rw).Flush() {
			fmt.Fprintln(rw, v.Header.Get("Te"), lines.Text())
		}
		rw.Header().Set(http.TrailerPrefix+"Grpc-Status", "0")
	})
	w.addExit("a")

	body, questions := io.Pipe()
	go fmt.Fprintln(questions, 0)
	req, _ := http.NewRequest(http.MethodPost, "https://shop.test/", body)
	req.Header.Set("Te", "trailers")
	resp, err := w.startInspector().crawler(",mirror").Do(req)
	w.must(err)
	defer resp.Body.Close()

	n := 0
	for answers := bufio.NewScanner(resp.Body); answers.Scan(); {
		w.want("an answer", answers.Text(), fmt.Sprint("trailers ", n))
		if n++; n == 5 {
			questions.Close()
		}
		fmt.Fprintln(questions, n)
	}
	w.want("the answers and the status", fmt.Sprint(n, " ", resp.Trailer.Get("Grpc-Status")), "5 0")
}

func TestStreams_ResponsesWithoutABodyAndBrokenOnes(t *testing.T) {
	t.Parallel()
	respond := func(w http.ResponseWriter, v visit) {
		w.Header().Set("Content-Length", "100000")
		switch v.URL.Path {
		case "/same":
			w.WriteHeader(http.StatusNotModified)
		case "/broken":
			w.Write(make([]byte, 90_000))
			http.NewResponseController(w).Flush()
			panic(http.ErrAbortHandler)
		}
	}

	versionsOfSites(t, respond, func(w *web, c *crawler) {
		head := c.do(http.MethodHead, "/", nil)
		w.want("HEAD", fmt.Sprint(head, " ", head.ContentLength), "200 1 100000")
		w.want("304", c.get("/same").String(), "304 1")
		resp, err := c.Get("https://shop.test/broken")
		if err == nil {
			defer resp.Body.Close()
			_, err = io.ReadAll(resp.Body)
		}

		if err == nil {
			w.Error("a response that broke off looks complete")
		}
	})
}

// holdOpen is a site whose page /open stays open until release is closed, and which tells arrived
// of each request for it.
func holdOpen(
	arrived chan<- struct{}, release <-chan struct{}, other func(http.ResponseWriter, visit),
) func(http.ResponseWriter, visit) {
	return func(w http.ResponseWriter, v visit) {
		if v.URL.Path != "/open" {
			other(w, v)
			return
		}

		arrived <- struct{}{}
		select {
		case <-release:
		case <-v.Context().Done():
		}
		io.WriteString(w, v.exit)
	}
}

func TestStreams_ABlockedStreamIsRetriedWhileItsNeighbourGoesOn(t *testing.T) {
	arrived, release := make(chan struct{}), make(chan struct{})
	w := newWeb(t, holdOpen(arrived, release, blockAfter(2)))
	w.addExit("a")
	w.addExit("new", func(p *fleet.Proxy) { p.Tier = 1; p.Pool = "dear" })
	c, neighbour := w.startInspector().crawler(",mirror"), make(chan got)
	c.get("/first")
	go func() { neighbour <- c.get("/open") }()
	<-arrived

	blocked := c.get("/second")
	w.want("the blocked request", fmt.Sprint(blocked, " ", blocked.body), "200 2 new")
	w.awaitCooling("a")
	close(release)
	w.want("its neighbour", (<-neighbour).body, "a")
	w.want("connections to the site, of which one is for the control", fmt.Sprint(w.connections.Load()), "3")
}

func TestStreams_ShareAConnectionOnlyWithinAPrincipalSessionAndHandshake(t *testing.T) {
	w := newWeb(t, echoExit)
	w.addExit("a")
	g := w.startInspector()
	crawls := 0
	count := func(c *crawler) string {
		crawls++ // repeated URLs would cause a check of the front page
		w.want("the pages", fmt.Sprint(c.crawl(32, func(n int) string { return numbered(100*crawls + n) })),
			"map[200:32]")
		return fmt.Sprint(w.connections.Load())
	}
	w.want("eight requests at once", count(g.crawler(",mirror")), "1")
	w.want("another client of the same kind", count(g.crawler(",mirror")), "1")
	w.want("a session", count(g.crawler(",mirror,session=s")), "2")
	other := g.crawler(",mirror")
	other.Transport.(*http.Transport).HTTP2 = &http.HTTP2Config{MaxReceiveBufferPerStream: 1 << 20}
	w.want("a client with other settings", count(other), "3")
}

func TestStreams_CountAgainstTheLimitOfTheirPrincipal(t *testing.T) {
	arrived, release := make(chan struct{}), make(chan struct{})
	w := newWeb(t, holdOpen(arrived, release, echoExit))
	w.addExit("a")
	c := w.startInspector(func(o *gateway.Options) { o.MaxPerPrincipal = 3 }).crawler(",mirror")
	var open sync.WaitGroup
	for range 2 {
		open.Go(func() { w.want("an open request", c.get("/open").String(), "200 1") })
		<-arrived
	}

	w.want("a third stream in the tunnel", c.get("/").String(), "503 overloaded")
	close(release)
	open.Wait()
}

// Some versions of curl drop a complete response if its stream is reset during the upload, although
// the protocol allows that.
func TestStreams_AnEarlyResponseLetsTheUploadFinish(t *testing.T) {
	installed.Need(t, "curl")

	w := newWeb(t, echoExit)
	w.addExit("a")
	g := w.startInspector()
	curl := exec.CommandContext(t.Context(), "curl", "--disable", "--silent",
		"--insecure", "--http2", "--max-time", "10", "--noproxy", "",
		"--proxy", "http://"+g.address, "--proxy-user", g.credentials(",mirror"), "--data-binary", "@-",
		"--write-out", " %{http_code} %{exitcode},", "https://shop.test/[1-3]")
	curl.Stdin = bytes.NewReader(make([]byte, 4<<20))
	out, _ := curl.Output()
	w.want("the responses", string(out), strings.Repeat("a 200 0,", 3))
}
