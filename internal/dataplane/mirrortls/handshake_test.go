package mirrortls

import (
	"bytes"
	"compress/zlib"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/andybalholm/brotli"
	"github.com/exaring/ja4plus"
	"github.com/klauspost/compress/zstd"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/selfsigned"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

const page = "page"

var siteCertificate = selfsigned.New(x509.Certificate{DNSNames: []string{"shop.test"}}).Certificate

// recorded has two hellos of each client. make test-mirror TESTFLAGS=-record-hellos rewrites them.
var recorded = func() map[string][2][]byte {
	hellos := map[string][2][]byte{}
	for _, path := range must(filepath.Glob("testdata/*.hellos")) {
		first, rest := pem.Decode(must(os.ReadFile(path)))
		second, _ := pem.Decode(rest)
		hellos[strings.TrimSuffix(filepath.Base(path), ".hellos")] = [2][]byte{first.Bytes, second.Bytes}
	}
	return hellos
}()

func configFor(hello []byte) Config {
	return Config{
		Hello: hello, ServerName: "shop.test", Protocols: []string{"h2"},
		Verify: func([]*x509.Certificate) error { return nil },
		CipherSuites: []uint16{
			tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256, tls.TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256,
		},
	}
}

// dial connects to a site that serve runs. The function that it returns closes the connection and
// waits for serve.
func dial(t testing.TB, serve func(net.Conn)) (net.Conn, func()) {
	l := must(net.Listen("tcp", "127.0.0.1:0"))
	defer l.Close()

	client := must(net.Dial("tcp", l.Addr().String()))
	server := must(l.Accept())
	client.SetDeadline(time.Now().Add(eventually.DefaultLimit))
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer server.Close()
		serve(server)
	}()

	return client, func() {
		client.Close()
		<-done
	}
}

// get reads the page as the gateway does.
func get(t testing.TB, config Config, serve func(net.Conn)) error {
	socket, end := dial(t, serve)
	defer end()

	c, err := wire.SecureWith(wire.New(socket), func(records net.Conn) (net.Conn, string, error) {
		return Handshake(records, config)
	})
	if err != nil {
		return err
	}

	got, err := c.Peek(len(page))
	if err == nil && string(got) != page {
		t.Errorf("got %q", got)
	}
	return err
}

func goSite(config *tls.Config) func(net.Conn) {
	config.Certificates = []tls.Certificate{siteCertificate}
	return func(c net.Conn) { io.WriteString(tls.Server(c, config), page) }
}

func readHello(c net.Conn) []byte {
	in := wire.New(c)
	for wire.ClientHello(in.Buffered()) == nil && in.Fill() == nil {
	}
	return wire.ClientHello(in.Buffered())
}

// copyOf returns the hello that a site gets.
func copyOf(t testing.TB, config Config) (sent []byte) {
	get(t, config, func(c net.Conn) { sent = readHello(c) })
	return sent
}

// helloOf returns the ClientHello of a Go client.
func helloOf(t testing.TB, config *tls.Config) (sent []byte) {
	socket, end := dial(t, func(c net.Conn) { sent = readHello(c) })
	tls.Client(socket, config).Handshake()
	end()
	return sent
}

func ja4(t testing.TB, hello []byte) (fingerprint string) {
	socket, end := dial(t, goSite(&tls.Config{GetConfigForClient: func(info *tls.ClientHelloInfo) (*tls.Config, error) {
		fingerprint = ja4plus.JA4(info)
		return nil, io.EOF
	}}))
	socket.Write(inRecord(recordHandshake, hello))
	end()
	return fingerprint
}

func order(hello []byte) (ids []uint16) {
	for _, e := range must(parseHello(hello)).extensions {
		if isGREASE(e.id) {
			e.id = 0x0a0a
		}
		ids = append(ids, e.id)
	}
	return ids
}

// changed returns hello with other extensions.
func changed(hello []byte, change func([]extension) []extension) []byte {
	h := must(parseHello(hello))
	var list []byte
	for _, e := range change(h.extensions) {
		list = append(binary.BigEndian.AppendUint16(list, e.id), prefixed(2, e.data)...)
	}
	return framed(messageClientHello, hello[messageHeader:][:34], prefixed(1, h.sessionID),
		prefixed(2, h.suites), prefixed(1, h.compression), prefixed(2, list))
}

func withExtension(hello []byte, id uint16, data []byte) []byte {
	return changed(hello, func(list []extension) []extension {
		return append(slices.DeleteFunc(list, func(e extension) bool { return e.id == id }), extension{id, data})
	})
}

func TestHandshake_EveryClientFinishesWithEverySite(t *testing.T) {
	for site, config := range map[string]*tls.Config{
		"TLS 1.3":                       {NextProtos: []string{"h2"}},
		"TLS 1.2":                       {MaxVersion: tls.VersionTLS12},
		"only X25519":                   {CurvePreferences: []tls.CurveID{tls.X25519}},
		"only P-256, Firefox's third":   {CurvePreferences: []tls.CurveID{tls.CurveP256}},
		"only P-384, after a new hello": {CurvePreferences: []tls.CurveID{tls.CurveP384}},
	} {
		for client, hellos := range recorded {
			if err := get(t, configFor(hellos[0]), goSite(config)); err != nil {
				t.Errorf("%s with %s: %v", client, site, err)
			}
		}
	}
}

func TestHandshake_TheCopyDiffersOnlyInRandomValues(t *testing.T) {
	hellos := map[string][]byte{
		"only TLS 1.2": helloOf(t, &tls.Config{ServerName: "shop.test", MaxVersion: tls.VersionTLS12}),
	}
	hellos["no session ID"] = framed(messageClientHello,
		hellos["only TLS 1.2"][4:38], []byte{0}, hellos["only TLS 1.2"][71:])
	hellos["no server name"] = helloOf(t, &tls.Config{InsecureSkipVerify: true})
	for client, pair := range recorded {
		hellos[client] = pair[0]
	}

	for client, hello := range hellos {
		t.Run(client, func(t *testing.T) {
			original := slices.Clone(hello)
			sent := copyOf(t, configFor(hello))
			if got, want := ja4(t, sent), ja4(t, hello); got != want || want == "" {
				t.Errorf("JA4 is %q, want %q", got, want)
			}
			if ID(sent) != ID(hello) || len(sent) != len(hello) || !bytes.Equal(hello, original) {
				t.Errorf("got\n%x\nwant\n%x", sent, original)
			}
			if shuffles := client == "chromium" ||
				client == "curl_cffi-chrome"; slices.Equal(order(sent), order(hello)) == shuffles {
				t.Errorf("the order is %v for %v, and the client shuffles: %v", order(sent), order(hello), shuffles)
			}
			if bytes.Contains(sent, hello[6:38]) {
				t.Error("the random value is the client's")
			}

			for _, share := range sharesOf(hello) {
				if len(share.data) > 1 && bytes.Contains(sent, share.data) {
					t.Errorf("the key for group %d is the client's", share.id)
				}
			}

			if reusesX25519(sharesOf(sent)) != reusesX25519(sharesOf(hello)) {
				t.Error("only one of the hellos has a key in two shares")
			}
		})
	}
}

func sharesOf(hello []byte) []extension {
	h := must(parseHello(hello))
	if !h.has(keyShares) {
		return nil
	}
	return parseShares(h.extensions[indexOf(h.extensions, keyShares)].data)
}

func TestHandshake_NothingOfAnEarlierSessionReachesTheSite(t *testing.T) {
	secret := []byte("what the gateway has issued, 32 B")
	hello := recorded["firefox"][0]
	resuming := withExtension(hello, sessionTicket, secret)
	resuming = withExtension(resuming, cookie, prefixed(2, secret))
	resuming = withExtension(resuming, earlyData, nil)
	resuming = withExtension(resuming, preSharedKey,
		slices.Concat(prefixed(2, prefixed(2, secret), make([]byte, 4)), prefixed(2, prefixed(1, secret[:32]))))
	sent := copyOf(t, configFor(resuming))
	if bytes.Contains(sent, secret[:32]) || ja4(t, sent) != ja4(t, withExtension(hello, sessionTicket, nil)) {
		t.Errorf("the site has got %x", sent)
	}
}

func TestID_IsEqualOnlyForTheConnectionsOfOneClient(t *testing.T) {
	if len(recorded) < 10 {
		t.Fatalf("only %d clients are recorded", len(recorded))
	}

	clients := map[string]string{ID(nil): "no hello"}
	add := func(client string, hello []byte) {
		if other, taken := clients[ID(hello)]; taken || ID(hello) == "" {
			t.Errorf("%s has the ID of %q", client, other)
		}
		clients[ID(hello)] = client
	}

	for client, hellos := range recorded {
		elsewhere := configFor(hellos[1])
		elsewhere.ServerName = "a-much-longer-name.example.test"
		if ID(hellos[0]) != ID(hellos[1]) || ID(hellos[0]) != ID(copyOf(t, elsewhere)) {
			t.Errorf("%s has several IDs", client)
		}
		add(client, hellos[0])
	}

	add("curl in another order",
		changed(recorded["curl"][0], func(list []extension) []extension { slices.Reverse(list); return list }))
	add("chromium without HTTP/2",
		withExtension(recorded["chromium"][0], 16, prefixed(2, prefixed(1, []byte("http/1.1")))))
}

func TestHandshake_SaysWhetherAnotherHelloIsWorthTrying(t *testing.T) {
	old := helloOf(t, &tls.Config{ServerName: "shop.test", MinVersion: tls.VersionTLS10})
	withShares := func(shares ...[]byte) []byte {
		return withExtension(recorded["go"][0], keyShares, prefixed(2, shares...))
	}
	refusing := configFor(old)
	refusing.Verify = func([]*x509.Certificate) error { return errors.New("refused") }

	panicking := configFor(old)
	panicking.Verify = func([]*x509.Certificate) error { panic("a bug") }
	for name, c := range map[string]struct {
		config       Config
		site         func(net.Conn)
		says         string
		incompatible bool
	}{
		"TLS 1.1": {
			configFor(old), goSite(&tls.Config{MinVersion: tls.VersionTLS11, MaxVersion: tls.VersionTLS11}),
			"version", true,
		},
		"a weak cipher": {configFor(old), goSite(&tls.Config{
			MaxVersion: tls.VersionTLS12, CipherSuites: []uint16{tls.TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA},
		}), "cipher suite", true},
		"another protocol": {
			configFor(recorded["go"][0]),
			goSite(&tls.Config{NextProtos: []string{"http/1.1"}}), "protocol", true,
		},
		"a group utls lacks": {
			configFor(old), goSite(&tls.Config{CurvePreferences: []tls.CurveID{tls.SecP256r1MLKEM768}}),
			"curve", true,
		},
		"an alert": {
			configFor(old),
			goSite(&tls.Config{MaxVersion: tls.VersionTLS12, CipherSuites: []uint16{tls.TLS_RSA_WITH_RC4_128_SHA}}),
			"handshake failure", true,
		},
		"a share for X448": {
			configFor(withShares([]byte{0, 30, 0, 2, 1, 1})), goSite(&tls.Config{}), "group 30", true,
		},
		"100 key shares": {
			configFor(withShares(slices.Repeat([]byte{0, 25, 0, 1, 1}, 100))),
			goSite(&tls.Config{}), "100 key shares", true,
		},
		"a short ECH": {
			configFor(withExtension(old, encryptedHello, []byte{0, 0, 1, 0, 1, 7, 0, 1, 1, 0, 1, 1})),
			goSite(&tls.Config{}), "malformed", true,
		},
		"a panic":           {panicking, goSite(&tls.Config{}), "panicked", true},
		"a bad certificate": {refusing, goSite(&tls.Config{}), "refused", false},
		"a close":           {configFor(old), func(c net.Conn) { readHello(c) }, "EOF", false},
		"a reset": {
			configFor(old), func(c net.Conn) { readHello(c); c.(*net.TCPConn).SetLinger(0) }, "reset", false,
		},
		"a firewall's page": {
			configFor(old),
			func(c net.Conn) { readHello(c); io.WriteString(c, "HTTP/1.1 403 Forbidden\r\n\r\n") },
			"does not look like", false,
		},
	} {
		err := get(t, c.config, c.site)
		if !strings.Contains(fmt.Sprint(err), c.says) || errors.Is(err, ErrIncompatible) != c.incompatible {
			t.Errorf("%s: got %v, want %q and incompatible %v", name, err, c.says, c.incompatible)
		}
	}
}

func compressor(algorithm byte, open func(io.Writer) io.WriteCloser) func([]byte) []byte {
	return func(certificates []byte) []byte {
		var out bytes.Buffer
		w := open(&out)
		w.Write(certificates)
		w.Close()
		return slices.Concat([]byte{0, algorithm}, prefixed(3, certificates)[:3], prefixed(3, out.Bytes()))
	}
}

var withBrotli = compressor(2, func(w io.Writer) io.WriteCloser { return brotli.NewWriter(w) })

func TestHandshake_ASiteMayUseWhatBrowsersOffer(t *testing.T) {
	for name, c := range map[string]struct {
		client string
		site   scriptedSite
	}{
		"zlib": {
			"firefox",
			scriptedSite{compress: compressor(1, func(w io.Writer) io.WriteCloser { return zlib.NewWriter(w) })},
		},
		"brotli": {"chromium", scriptedSite{compress: withBrotli}},
		"zstd": {
			"firefox",
			scriptedSite{compress: compressor(3, func(w io.Writer) io.WriteCloser { return must(zstd.NewWriter(w)) })},
		},
		"ALPS": {
			"chromium",
			scriptedSite{extensions: []byte{0, 16, 0, 5, 0, 3, 2, 'h', '2', newALPS >> 8, newALPS & 0xff, 0, 0}},
		},
	} {
		if err := get(t, configFor(recorded[c.client][0]), c.site.serve); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestHandshake_CompressedCertificatesTakeLittleMemory(t *testing.T) {
	// zstdFrame has one raw block, and a window of 2^(10+exponent) bytes.
	zstdFrame := func(exponent byte, content []byte) []byte {
		return slices.Concat([]byte{0x28, 0xb5, 0x2f, 0xfd, 0, exponent << 3},
			binary.LittleEndian.AppendUint32(nil, uint32(len(content))<<3|1)[:3], content)
	}
	for name, compress := range map[string]func([]byte) []byte{
		"a size of 16 MiB": func(c []byte) []byte {
			return slices.Concat([]byte{0, 2, 0xff, 0xff, 0}, withBrotli(c)[5:])
		},
		"a window of 256 MiB in the second frame": func(c []byte) []byte {
			return slices.Concat([]byte{0, 3}, prefixed(3, c)[:3],
				prefixed(3, zstdFrame(0, c[:10]), zstdFrame(18, c[10:])))
		},
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		err := get(t, configFor(recorded["firefox"][0]), scriptedSite{compress: compress}.serve)
		runtime.ReadMemStats(&after)
		if allocated := after.TotalAlloc - before.TotalAlloc; !errors.Is(err, ErrIncompatible) || allocated > 12<<20 {
			t.Errorf("%s: got %v after allocating %d bytes", name, err, allocated)
		}
	}
}

func TestOnlyProgramsWithAGatewayLinkUTLS(t *testing.T) {
	tier.Standard(t)
	const module = "github.com/egress-proxies/egress-proxies-operator/"
	list := exec.Command("go", "list", "-deps", "-f",
		`{{.ImportPath}} {{join .Imports " "}} | {{join .Deps " "}} `,
		module+"cmd/...", module+"pkg/...", module+"api/...")
	var importers, programs []string
	for line := range strings.Lines(string(must(list.Output()))) {
		name, ours := strings.CutPrefix(strings.Fields(line)[0], module)
		imports, all, _ := strings.Cut(line, "|")
		const utls = " github.com/refraction-networking/utls "
		if ours && strings.Contains(imports, utls) {
			importers = append(importers, name)
		}
		if ours && strings.Contains(all, utls) && !strings.HasPrefix(name, "internal/") {
			programs = append(programs, name)
		}
	}

	if got := fmt.Sprint(importers, programs); got != "[internal/dataplane/mirrortls] [cmd/egress-gateway cmd/epx]" {
		t.Errorf("these import and link utls: %s", got)
	}
}
