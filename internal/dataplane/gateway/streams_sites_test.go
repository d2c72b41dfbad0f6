package gateway_test

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	framing "golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/installed"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/ports"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

// runSite runs a real server on w.siteAddress, in a directory with site.pem and the given file. It
// skips the test without the program.
func (w *tlsWeb) runSite(file, content, program string, arguments ...string) {
	tier.Standard(w)
	path := installed.Need(w, program)

	dir, leaf := w.TempDir(), w.issue("shop.test", w.root)
	key, err := x509.MarshalPKCS8PrivateKey(leaf.key)
	w.must(err)
	w.must(os.WriteFile(filepath.Join(dir, "site.pem"),
		append(leaf.pem(), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})...), 0o600))
	w.siteAddress = ports.Address(w)
	w.must(os.WriteFile(filepath.Join(dir, file), []byte(strings.ReplaceAll(content, "ADDRESS", w.siteAddress)), 0o600))

	server := exec.CommandContext(w.Context(), path, arguments...)
	server.Dir = dir
	server.Stderr = w.Output()
	server.Cancel = func() error { return server.Process.Signal(syscall.SIGTERM) }
	w.must(server.Start())
	w.Cleanup(func() { server.Wait() })
	eventually.Succeeds(w, program+" listens", func() error {
		c, err := net.Dial("tcp", w.siteAddress)
		if err == nil {
			c.Close()
		}
		return err
	})
	w.addExit("a")
}

// runNginx runs nginx in front of backend, with a setting for its http block and an option for its
// listener.
func (w *tlsWeb) runNginx(setting, option, backend string) {
	w.runSite("nginx.conf", `daemon off; master_process off; pid nginx.pid; error_log stderr crit; events {}
		http {
			access_log off; client_body_buffer_size 1m; `+setting+`;
			client_body_temp_path tmp; proxy_temp_path tmp; fastcgi_temp_path tmp; uwsgi_temp_path tmp; scgi_temp_path tmp;
			server {
				listen ADDRESS ssl `+option+`; ssl_certificate site.pem; ssl_certificate_key site.pem;
				location / { proxy_pass `+backend+`; proxy_set_header X-Protocol $server_protocol; }
			}
		}`, "nginx", "-p", ".", "-e", "stderr", "-c", "nginx.conf")
}

// postAtOnce has 16 workers send 96 POSTs of that size, and checks that the site has got each of
// them once over HTTP/2.
func (w *tlsWeb) postAtOnce(c *crawler, size int) {
	content := strings.Repeat("x", size)
	c.get("/") // so that the workers share one connection
	var workers sync.WaitGroup
	for worker := range 16 {
		workers.Go(func() {
			for n := range 6 {
				path := fmt.Sprint("/post/", size, "/", worker, "/", n)
				// the client cannot send this again
				got := c.do(http.MethodPost, path, io.MultiReader(strings.NewReader(content)))
				w.want(path, fmt.Sprint(got, " ", got.body), fmt.Sprint("200 1 2.0 ", size, " 1"))
			}
		})
	}
	workers.Wait()
}

func TestStreams_NginxGetsEachPostOnce(t *testing.T) {
	for name, c := range map[string]struct {
		setting string
		size    int
	}{
		"GOAWAY after five requests":   {"keepalive_requests 5", 1000},
		"GOAWAY between large uploads": {"keepalive_requests 20", 100_000},
		"two streams at once":          {"http2_max_concurrent_streams 2", 1000},
	} {
		t.Run(name, func(t *testing.T) {
			var seen sync.Map
			backend := httptest.NewServer(http.HandlerFunc(func(rw http.ResponseWriter, req *http.Request) {
				size, _ := io.Copy(io.Discard, req.Body)
				times, _ := seen.LoadOrStore(req.URL.Path, new(atomic.Int32))
				fmt.Fprint(rw, strings.TrimPrefix(req.Header.Get("X-Protocol"), "HTTP/"),
					" ", size, " ", times.(*atomic.Int32).Add(1))
			}))
			t.Cleanup(backend.Close)

			w := newTLSWeb(t, emptyPage)
			w.runNginx(c.setting, "http2", backend.URL)
			g := w.startInspector()
			w.postAtOnce(g.crawler(",mirror"), c.size)
			w.wantNoBan(97)
		})
	}
}

func TestStreams_NodeWithOnlyHTTP2AndPushesGetsEachPostOnce(t *testing.T) {
	w := newTLSWeb(t, emptyPage)
	w.runSite("site.js", `
		const pem = require('fs').readFileSync('site.pem'), seen = {}, [host, port] = 'ADDRESS'.split(':');
		require('http2').createSecureServer({key: pem, cert: pem, settings: {maxConcurrentStreams: 4}}, (req, res) => {
			let size = 0;
			req.on('data', part => size += part.length).on('end', () => {
				if (req.stream.pushAllowed) req.stream.pushStream({':path': '/pushed'}, (err, pushed) => {
					pushed.on('error', () => {}).respond();
					pushed.end(Buffer.alloc(30000));
				});
				seen[req.url] = (seen[req.url] || 0) + 1;
				res.end([req.httpVersion, size, seen[req.url], ...req.stream.pushAllowed ? ['pushed'] : []].join(' '));
			});
		}).listen(port, host);`, "node", "site.js")

	g := w.startInspector()
	w.postAtOnce(g.crawler(",mirror"), 1000)
	allowsPushes := g.openFrames(",mirror")
	for id := uint32(1); id < 20; id += 2 {
		w.want("a page with a push", allowsPushes.get(id, "/page/"+fmt.Sprint(id)), "200 2.0 0 1 pushed")
	}
}

// frames is one end of an HTTP/2 connection, which writes its own frames.
type frames struct {
	*framing.Framer
	conn net.Conn
}

func newFrames(conn net.Conn) frames {
	f := frames{framing.NewFramer(conn, conn), conn}
	f.ReadMetaHeaders = hpack.NewDecoder(4096, nil)
	return f
}

func (g inspector) openHTTP2(parameters string) (net.Conn, error) {
	secure := tls.Client(g.connect("shop.test", parameters).Conn, &tls.Config{
		ServerName: "shop.test", RootCAs: g.web.trusted, NextProtos: []string{"h2", "http/1.1"},
	})
	return secure, secure.Handshake()
}

func (g inspector) openFrames(parameters string, settings ...framing.Setting) frames {
	conn, err := g.openHTTP2(parameters)
	g.must(err)
	io.WriteString(conn, framing.ClientPreface)
	f := newFrames(conn)
	f.WriteSettings(settings...)
	f.WriteWindowUpdate(0, 1<<20)
	return f
}

func (f frames) headers(id uint32, last bool, fields ...string) {
	var block bytes.Buffer
	for i := 0; i < len(fields); i += 2 {
		hpack.NewEncoder(&block).WriteField(hpack.HeaderField{Name: fields[i], Value: fields[i+1], Sensitive: true})
	}
	f.WriteHeaders(framing.HeadersFrameParam{
		StreamID: id, EndStream: last, EndHeaders: true, BlockFragment: block.Bytes(),
	})
}

func (f frames) ask(id uint32, method, path string, fields ...string) {
	f.headers(id, method == http.MethodGet,
		append([]string{":path", path, ":scheme", "https", ":method", method, ":authority", "shop.test"}, fields...)...)
}

func (f frames) get(id uint32, path string) string {
	f.ask(id, http.MethodGet, path, "z", "1", "a", "2")
	return f.next()
}

// next returns the status and the body of the next response, or else what has ended its stream.
func (f frames) next() string {
	var response strings.Builder
	for {
		frame, err := f.ReadFrame()
		switch frame := frame.(type) {
		case nil:
			return err.Error()
		case *framing.RSTStreamFrame:
			return frame.ErrCode.String()
		case *framing.GoAwayFrame:
			return "GOAWAY " + frame.ErrCode.String()
		case *framing.MetaHeadersFrame:
			response.Reset()
			response.WriteString(frame.PseudoValue("status") + " ")
		case *framing.DataFrame:
			response.Write(frame.Data())
			// The deadline is there to find a response that stalls, and a large one may take any time.
			f.conn.SetDeadline(time.Now().Add(eventually.DefaultLimit))
		default:
			continue
		}

		if frame.Header().Flags.Has(framing.FlagDataEndStream) {
			return response.String()
		}
	}
}

// newFrameWeb returns a web with one exit, whose site passes each request over HTTP/2 to respond,
// with the frames that have preceded it. Over HTTP/1.1, it responds with the name of that protocol.
func newFrameWeb(t *testing.T, respond func(site frames, request *framing.MetaHeadersFrame, opening string)) *tlsWeb {
	w := newTLSWeb(t, emptyPage)
	config := presenting(w.issue("shop.test", w.root))
	config.NextProtos = []string{"h2", "http/1.1"}
	l := servers.TCP(w, func(c net.Conn) {
		conn := tls.Server(c, config)
		if conn.Handshake() != nil || conn.ConnectionState().NegotiatedProtocol != "h2" {
			serveRaw(conn, func(r rawRequest) bool { return r.reply("HTTP/1.1") })
			return
		}
		defer conn.Close()

		io.CopyN(io.Discard, conn, int64(len(framing.ClientPreface)))
		site, opening := newFrames(conn), ""
		site.WriteSettings()
		for frame, err := site.ReadFrame(); err == nil; frame, err = site.ReadFrame() {
			switch frame := frame.(type) {
			case *framing.SettingsFrame:
				for i := range frame.NumSettings() {
					opening += frame.Setting(i).String()
				}
			case *framing.WindowUpdateFrame:
				opening += fmt.Sprint(" +", frame.Increment)
			case *framing.MetaHeadersFrame:
				respond(site, frame, opening)
			}
		}
	})

	w.siteAddress = l.Addr().String()
	w.addExit("a")
	return w
}

func TestStreams_ARefusedStreamIsSentAgain(t *testing.T) {
	var refusals atomic.Int32
	w := newFrameWeb(t, func(site frames, request *framing.MetaHeadersFrame, _ string) {
		if refusals.Add(-1) >= 0 {
			site.WriteRSTStream(request.StreamID, framing.ErrCodeRefusedStream)
		} else {
			site.headers(request.StreamID, true, ":status", "200")
		}
	})
	g := w.startInspector()
	refusals.Store(2)
	w.want("a small POST", g.crawler(",mirror").do(http.MethodPost, "/", strings.NewReader("x")).String(), "200 1")
	refusals.Store(1)

	c := g.openFrames(",mirror")
	c.ask(1, http.MethodPost, "/")
	w.want("a POST whose body has not arrived", c.next(), "200 ")
	w.wantNoBan(2)
	refusals.Store(1000)
	w.want("a site that refuses all", g.crawler(",mirror").do(http.MethodPost, "/", nil).String(),
		"502 connection_terminated")
}

func TestStreams_TheRefusalOfAnUploadThatIsTooLargeToKeepReachesTheClient(t *testing.T) {
	t.Parallel()
	for _, code := range []framing.ErrCode{framing.ErrCodeRefusedStream, framing.ErrCodeHTTP11Required} {
		t.Run(code.String(), func(t *testing.T) {
			w := newFrameWeb(t, func(site frames, request *framing.MetaHeadersFrame, _ string) {
				site.WriteWindowUpdate(0, 8<<20)
				site.WriteWindowUpdate(request.StreamID, 8<<20)
				for frame, err := site.ReadFrame(); err == nil; frame, err = site.ReadFrame() {
					if data, is := frame.(*framing.DataFrame); is && data.StreamEnded() {
						site.WriteRSTStream(request.StreamID, code)
					}
				}
			})

			req, _ := http.NewRequest(http.MethodPost, "https://shop.test/",
				io.MultiReader(bytes.NewReader(make([]byte, 3<<20))))
			if _, err := w.startInspector().crawler(",mirror").Do(req); err == nil ||
				!strings.Contains(err.Error(), code.String()) {
				t.Errorf("the client has got %v", err)
			}
		})
	}
}

func TestStreams_APostThatTheSiteMayHaveProcessedIsNotSentAgain(t *testing.T) {
	var requests atomic.Int32
	w := newFrameWeb(t, func(site frames, request *framing.MetaHeadersFrame, _ string) {
		requests.Add(1)
		site.WriteGoAway(request.StreamID, framing.ErrCodeNo, nil)
		site.WriteRSTStream(request.StreamID, framing.ErrCodeInternal)
	})
	got := w.startInspector().crawler(",mirror").do(http.MethodPost, "/", strings.NewReader("x"))
	w.want("the response, and the requests", fmt.Sprint(got, " ", requests.Load()), "502 connection_terminated 1")
}

func TestStreams_ASiteMayRequireHTTP11(t *testing.T) {
	t.Parallel()
	for name, demand := range map[string]func(frames, uint32){
		"for a stream":     func(site frames, id uint32) { site.WriteRSTStream(id, framing.ErrCodeHTTP11Required) },
		"for a connection": func(site frames, _ uint32) { site.WriteGoAway(0, framing.ErrCodeHTTP11Required, nil) },
	} {
		t.Run(name, func(t *testing.T) {
			w := newFrameWeb(t, func(site frames, request *framing.MetaHeadersFrame, _ string) {
				demand(site, request.StreamID)
			})
			c := w.startInspector().openFrames(",mirror")
			w.want("a page", c.get(1, "/"), "200 HTTP/1.1")
			c.ask(3, http.MethodPost, "/")
			w.want("a POST whose body has not arrived", c.next(), "200 HTTP/1.1")
		})
	}
}

func TestStreams_AControlRequestLooksLikeItsClient(t *testing.T) {
	seen := make(chan string, 100)
	w := newFrameWeb(t, func(site frames, request *framing.MetaHeadersFrame, opening string) {
		for _, f := range request.Fields {
			opening += " " + f.Name
		}
		status := "200"
		if path := request.PseudoValue("path"); path == "/forbidden" {
			status = "403"
		} else if strings.Contains(path, "?_=") {
			seen <- opening
		}
		site.headers(request.StreamID, true, ":status", status)
	})

	c := w.startInspector().openFrames(",mirror",
		framing.Setting{ID: framing.SettingInitialWindowSize, Val: 99999},
		framing.Setting{ID: framing.SettingEnablePush})
	w.want("the pages", c.get(1, "/")+c.get(3, "/forbidden"), "200 403 ")
	w.want("the control request", eventually.Receive(t, "a control request", seen),
		"[INITIAL_WINDOW_SIZE = 99999][ENABLE_PUSH = 0] +1048576 :path :scheme :method :authority z a")
}

func TestStreams_AClientsFirstIDCannotMakeAnExitFail(t *testing.T) {
	w := newWeb(t, echoExit)
	w.addExit("a")
	w.want("the page", w.startInspector().openFrames(",mirror").get(1<<31-1, "/"), "200 a")
}

func TestStreams_AnOpeningThatTheSiteRejectsBlamesNoExit(t *testing.T) {
	w := newWeb(t, echoExit)
	w.addExit("a")
	g, twice := w.startInspector(), framing.Setting{ID: framing.SettingEnablePush}
	g.crawler(",mirror").get("/")
	w.want("a setting that Go's server accepts only once",
		g.openFrames(",mirror,wait=0", twice, twice).get(1, "/"), "502 "+message.ProtocolError.Text+"\n")
	w.want("another client", g.crawler(",mirror,wait=0").get("/").String(), "200 1")
	w.want("control requests", fmt.Sprint(g.Stats().Controls), "0")
}

func TestStreams_PassH2spec(t *testing.T) {
	tier.Full(t, "it builds h2spec")
	w := newWeb(t, func(rw http.ResponseWriter, v visit) {
		io.Copy(io.Discard, v.Body)
		io.WriteString(rw, "a page of some length")
	})
	w.addExit("a")

	// One case opens 1,000 streams, which can still count against the principal when the next case
	// connects.
	g := w.startInspector(func(o *gateway.Options) { o.MaxPerPrincipal = 10_000 })

	// h2spec knows no proxies, and offers no HTTP/1.1. It speaks in the clear to a port that leads
	// into an inspected tunnel.
	l := servers.Listen(t, servers.AnyPort)
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			tunnel, _ := g.openHTTP2(",mirror")
			go func() { io.Copy(tunnel, c); tunnel.Close() }()
			go func() { io.Copy(c, tunnel); c.(*net.TCPConn).CloseWrite() }()
		}
	}()

	_, port, _ := net.SplitHostPort(l.Addr().String())
	// By default, h2spec fails a case after two seconds without a frame, which would make this a
	// test of the machine's speed.
	report, err := exec.Command("../../../hack/tool", "h2spec", "--strict",
		"--timeout", "40", "--host", "127.0.0.1", "--port", port).CombinedOutput()
	if _, failures, _ := strings.Cut(string(report), "Failures:"); err != nil ||
		!strings.Contains(string(report), " 0 skipped, 0 failed") {
		t.Errorf("%v\n%s", err, cmp.Or(failures, string(report)))
	}
}
