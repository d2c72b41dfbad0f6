package gateway_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/pem"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/exaring/ja4plus"
	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/mirrortls"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

var recordHellos = flag.Bool("record-hellos", false, "rewrite the hellos in ../mirrortls/testdata")

// fingerprint is what a site sees of a client up to its first request.
type fingerprint struct {
	hello []byte
	ja4   string
	// frames has a line for each frame of HTTP/2, and for each field.
	frames []string
}

// tapped keeps a copy of what is read.
type tapped struct {
	net.Conn
	read bytes.Buffer
}

func (t *tapped) Read(p []byte) (int, error) { return io.TeeReader(t.Conn, &t.read).Read(p) }

// startFingerprinter starts a site that speaks only HTTP/2, and reports each connection whose first
// request is for /page.
func (w *tlsWeb) startFingerprinter() <-chan fingerprint {
	config := presenting(w.issue("shop.test", w.root))
	config.NextProtos = []string{"h2"}
	config.SessionTicketsDisabled = true
	seen := make(chan fingerprint, 16)
	w.siteAddress = servers.TCP(w, func(c net.Conn) { takeFingerprint(&tapped{Conn: c}, config, seen) }).Addr().String()
	return seen
}

func takeFingerprint(socket *tapped, config *tls.Config, seen chan<- fingerprint) {
	var f fingerprint
	c := tls.Server(socket, &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		f.hello = wire.ClientHello(socket.read.Bytes())
		f.ja4 = ja4plus.JA4(hello)
		return config, nil
	}})
	defer c.Close()

	c.SetDeadline(time.Now().Add(eventually.DefaultLimit))
	if _, err := io.ReadFull(c, make([]byte, len(http2.ClientPreface))); err != nil {
		return
	}

	framer := http2.NewFramer(c, c)
	framer.ReadMetaHeaders = hpack.NewDecoder(1<<16, nil)
	framer.WriteSettings()
	for first := true; ; {
		frame, err := framer.ReadFrame()
		if err != nil {
			return
		}

		f.frames = append(f.frames, describeFrame(frame)...)
		switch frame := frame.(type) {
		case *http2.SettingsFrame:
			if !frame.IsAck() {
				framer.WriteSettingsAck()
			}
		case *http2.MetaHeadersFrame:
			if first && frame.PseudoValue("path") == "/page" {
				seen <- f
			}
			first = false
			var block bytes.Buffer
			fields := hpack.NewEncoder(&block)
			fields.WriteField(hpack.HeaderField{Name: ":status", Value: "200"})
			fields.WriteField(hpack.HeaderField{Name: "content-type", Value: "text/html", Sensitive: true})
			framer.WriteHeaders(http2.HeadersFrameParam{
				StreamID: frame.StreamID, BlockFragment: block.Bytes(), EndHeaders: true,
			})
			framer.WriteData(frame.StreamID, true, []byte("page"))
		}
	}
}

// describeFrame leaves out the acknowledgement of settings, whose position depends on timing.
func describeFrame(frame http2.Frame) (lines []string) {
	switch frame := frame.(type) {
	case *http2.SettingsFrame:
		for i := range frame.NumSettings() {
			lines = append(lines, frame.Setting(i).String())
		}
	case *http2.WindowUpdateFrame:
		lines = append(lines, fmt.Sprint("window of stream ", frame.StreamID, " +", frame.Increment))
	case *http2.PriorityFrame:
		lines = append(lines, fmt.Sprintf("priority of stream %d %+v", frame.StreamID, frame.PriorityParam))
	case *http2.MetaHeadersFrame:
		lines = append(lines,
			fmt.Sprintf("request on stream %d, flags %#x, %+v", frame.StreamID, frame.Flags, frame.Priority))
		for _, field := range frame.Fields {
			lines = append(lines, field.Name+": "+field.Value)
		}
	default:
		lines = append(lines, frame.Header().String())
	}
	return lines
}

const fingerprintedPage = "https://shop.test/page"

// fetch gets fingerprintedPage through a proxy without credentials. It trusts the CAs in the given
// files.
type fetch func(g inspector, proxy string, authorities []string)

// compareFingerprints fetches the page through a tunnel and with mirror.
func compareFingerprints(t *testing.T, name string, get fetch) {
	w := newTLSWeb(t, echoExit)
	seen := w.startFingerprinter()
	w.addExit("a")
	g := w.startInspector()
	w.trusted.AddCert(w.root.Certificate)
	authorities := []string{w.writeFile(w.root.pem()), w.writeFile(w.ca.Load().PEM())}
	through := func(parameters string) fingerprint {
		get(g, g.withoutCredentials(parameters), authorities)
		select {
		case f := <-seen:
			return f
		default:
			t.Fatalf("the site has got no request over HTTP/2 with the parameters %q", parameters)
			return fingerprint{}
		}
	}

	tunnel := through("")
	mirror := through(",mirror")
	t.Log(tunnel.ja4, tunnel.frames)
	w.want("inspected requests and fallbacks",
		fmt.Sprint(min(g.Stats().Results.Tries, 1), g.Stats().MirrorFallbacks), "1 0")
	w.want("JA4", mirror.ja4, tunnel.ja4)
	w.want("HTTP/2", strings.Join(mirror.frames, "\n"), strings.Join(tunnel.frames, "\n"))
	if mirrortls.ID(mirror.hello) != mirrortls.ID(tunnel.hello) {
		t.Errorf("the hellos differ in more than random values:\n%x\n%x", mirror.hello, tunnel.hello)
	}

	if *recordHellos {
		pair := slices.Concat(pem.EncodeToMemory(&pem.Block{Type: "HELLO", Bytes: tunnel.hello}),
			pem.EncodeToMemory(&pem.Block{Type: "HELLO", Bytes: through("").hello}))
		w.must(os.WriteFile("../mirrortls/testdata/"+name+".hellos", pair, 0o600))
	}
}

func TestFingerprint_GoLooksAsThroughATunnel(t *testing.T) {
	compareFingerprints(t, "go", func(g inspector, proxy string, _ []string) {
		// without further fields, which Go sends in random order
		req, _ := http.NewRequest(http.MethodGet, fingerprintedPage, nil)
		resp, err := g.crawlerAs(&url.URL{Scheme: "http", Host: proxy}).Do(req)
		g.must(err)
		defer resp.Body.Close()
		g.want("the page", text(resp), "page")
	})
}

func TestFingerprint_RealClientsLookAsThroughATunnel(t *testing.T) {
	tier.Full(t, "it starts browsers")
	python := os.Getenv("TEST_CURL_CFFI")
	if python == "" {
		t.Skip("runs in make test-mirror")
	}

	script := func(program, option, source string) fetch {
		return func(g inspector, proxy string, authorities []string) {
			g.runClient(program, option, source, fingerprintedPage, "http://"+proxy, g.bundle(authorities))
		}
	}
	curlCFFI := func(browser string) fetch {
		return script(python, "-c", `import sys, curl_cffi
curl_cffi.get(sys.argv[1], proxy=sys.argv[2], verify=sys.argv[3], impersonate="`+browser+`").raise_for_status()`)
	}

	for name, get := range map[string]fetch{
		"chromium": func(g inspector, proxy string, _ []string) { g.load(proxy, fingerprintedPage) },
		"firefox":  fetchWithFirefox,
		"curl": func(g inspector, proxy string, authorities []string) {
			g.runClient("curl", "--disable", "--fail", "--http2", "--proxy",
				"http://"+proxy, "--cacert", g.bundle(authorities), fingerprintedPage)
		},
		"httpx": script(python, "-c", `import sys, ssl, httpx
httpx.Client(http2=True, proxy=sys.argv[2], verify=ssl.create_default_context(cafile=sys.argv[3])).get(sys.argv[1]).raise_for_status()`),
		"curl_cffi-chrome":   curlCFFI("chrome"),
		"curl_cffi-chrome99": curlCFFI("chrome99"),
		"curl_cffi-firefox":  curlCFFI("firefox"),
		"curl_cffi-safari":   curlCFFI("safari"),
		"node": script("node", "-e", `const [page, proxy] = process.argv.slice(1, 3).map(u => new URL(u)), ca = fs.readFileSync(process.argv[3]);
http.request({host: proxy.hostname, port: proxy.port, method: "CONNECT", path: page.host + ":443"}).on("connect", (_, socket) => {
  const session = http2.connect(page, {createConnection: () => tls.connect({socket, ca, servername: page.host, ALPNProtocols: ["h2", "http/1.1"]})});
  session.request({":path": page.pathname, "user-agent": "node", accept: "*/*"}).on("end", () => session.destroy()).resume();
}).end();`),
	} {
		t.Run(name, func(t *testing.T) { compareFingerprints(t, name, get) })
	}
}

func (g inspector) bundle(files []string) string {
	var all []byte
	for _, file := range files {
		content, err := os.ReadFile(file)
		g.must(err)
		all = append(all, content...)
	}

	path := filepath.Join(g.TempDir(), "bundle.pem")
	g.must(os.WriteFile(path, all, 0o600))
	return path
}

// runClient runs a program without the user's settings.
func (g inspector) runClient(program string, arguments ...string) {
	ctx, cancel := context.WithTimeout(g.Context(), 2*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, program, arguments...)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + g.TempDir()}
	cmd.WaitDelay = 10 * time.Second
	if output, err := cmd.CombinedOutput(); err != nil {
		g.Fatalf("%s: %v\n%s", program, err, output)
	}
}

func fetchWithFirefox(g inspector, proxy string, authorities []string) {
	profile := g.TempDir()
	g.runClient("certutil", "-N", "--empty-password", "-d", "sql:"+profile)
	for i, file := range authorities {
		g.runClient("certutil", "-A", "-n", fmt.Sprint("CA ", i), "-t", "C,,", "-i", file, "-d", "sql:"+profile)
	}

	host, port, _ := net.SplitHostPort(proxy)
	var settings []byte
	for name, value := range map[string]string{
		"proxy.type": "1", "proxy.ssl": `"` + host + `"`, "proxy.ssl_port": port,
		"proxy.http": `"` + host + `"`, "proxy.http_port": port,
		// Its own requests must not leave the proxy.
		"proxy.failover_direct": "false", "proxy.allow_bypass": "false", "dns.disabled": "true", "trr.mode": "5",
		"captive-portal-service.enabled": "false", "connectivity-service.enabled": "false",
	} {
		settings = fmt.Appendf(settings, "user_pref(\"network.%s\", %s);\n", name, value)
	}

	g.must(os.WriteFile(filepath.Join(profile, "user.js"), settings, 0o600))
	g.runClient("firefox-esr", "--headless", "--no-remote", "--profile", profile,
		"--screenshot", filepath.Join(profile, "page.png"), fingerprintedPage)
}
