package gateway_test

import (
	"bufio"
	"bytes"
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/asn1"
	"encoding/pem"
	"fmt"
	"io"
	"math/big"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/installed"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

const untrusted = "502 tls_certificate_error"

func TestCertificates_SitesThatABrowserOpensAreServed(t *testing.T) {
	t.Parallel()
	rsaKey, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}

	onlySuite := func(suite uint16) func(*tlsWeb) *tls.Config {
		return func(w *tlsWeb) *tls.Config {
			config := presenting(w.issue("shop.test", w.root, keyed(rsaKey)))
			config.MaxVersion = tls.VersionTLS12
			config.CipherSuites = []uint16{suite}
			return config
		}
	}

	for name, config := range map[string]func(*tlsWeb) *tls.Config{
		"RSA key exchange with GCM": onlySuite(tls.TLS_RSA_WITH_AES_256_GCM_SHA384),
		"RSA key exchange with CBC": onlySuite(tls.TLS_RSA_WITH_AES_128_CBC_SHA),
		"a chain out of order, with a duplicate and a stranger": func(w *tlsWeb) *tls.Config {
			upper := w.issue("Upper", w.root)
			lower := w.issue("Lower", upper)
			leaf := w.issue("shop.test", lower)
			return presenting(leaf, w.root, upper, w.issue("Stranger", certified{}), leaf, lower)
		},
		"an expired cross-signature of the root": func(w *tlsWeb) *tls.Config {
			ca := w.issue("CA", w.root)
			return presenting(w.issue("shop.test", ca), ca,
				w.issue("Root", w.issue("Old", certified{}), keyed(w.root.key), expired))
		},
		"a negative serial number": func(w *tlsWeb) *tls.Config { return presenting(w.withNegativeSerial()) },
		"an optional client certificate": func(w *tlsWeb) *tls.Config {
			config := presenting(w.issue("shop.test", w.root))
			config.ClientAuth = tls.RequestClientCert
			return config
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newTLSWeb(t, echoExit)
			w.startSite(config(w))
			w.addExit("a")
			g := w.startInspector()
			w.want("the response", g.crawler("").get("/").String(), "200 1")
			w.want("the response with mirror", g.crawler(",mirror").get("/").String(), "200 1")
		})
	}
}

// withNegativeSerial changes a certificate and signs it again, because Go does not create such a one.
func (w *tlsWeb) withNegativeSerial() certified {
	leaf := w.issue("shop.test", w.root, func(c *certified) { c.SerialNumber = big.NewInt(0x71727374) })
	var parts struct {
		Signed, Algorithm asn1.RawValue
		Signature         asn1.BitString
	}
	_, err := asn1.Unmarshal(bytes.Replace(leaf.Raw, []byte{0x71, 0x72, 0x73, 0x74}, []byte{0x81, 0x72, 0x73, 0x74}, 1),
		&parts)
	w.must(err)

	digest := sha256.Sum256(parts.Signed.FullBytes)
	signature, err := ecdsa.SignASN1(rand.Reader, w.root.key.(*ecdsa.PrivateKey), digest[:])
	w.must(err)
	parts.Signature = asn1.BitString{Bytes: signature, BitLength: 8 * len(signature)}
	leaf.Raw, err = asn1.Marshal(parts)
	w.must(err)
	return leaf
}

func TestCertificates_SitesThatABrowserWarnsOfAreRejected(t *testing.T) {
	t.Parallel()
	for name, config := range map[string]func(*tlsWeb) *tls.Config{
		"expired": func(w *tlsWeb) *tls.Config {
			return presenting(w.issue("shop.test", w.root, expired, linksTo("http://ca.test/")))
		},
		"self-signed": func(w *tlsWeb) *tls.Config { return presenting(w.issue("shop.test", certified{})) },
		"signed by a site": func(w *tlsWeb) *tls.Config {
			signer := w.issue("signer.test", w.root)
			return presenting(w.issue("shop.test", signer), signer)
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newTLSWeb(t, echoExit)
			w.startSite(config(w))
			w.addExit("a")
			g := w.startInspector()
			w.want("the response with mirror", g.crawler(",mirror").get("/").String(), untrusted)
			response := g.crawler("").get("/")
			w.want("the response and the downloads", fmt.Sprint(response, " ", len(w.seen())), untrusted+" 0")
			if !strings.Contains(response.body, "--insecure-skip-verify") {
				t.Errorf("the error does not name the cure: %s", response.body)
			}
		})
	}
}

func openssl(t *testing.T, arguments ...string) *exec.Cmd {
	installed.Need(t, "openssl")
	return exec.CommandContext(t.Context(), "openssl", arguments...)
}

func (w *tlsWeb) writeFile(content []byte) string {
	path := filepath.Join(w.TempDir(), "file")
	w.must(os.WriteFile(path, content, 0o600))
	return path
}

// opensslSite is a site that sends what the test writes to its input, and renegotiates on request.
// Go's server cannot.
type opensslSite struct {
	input  io.Writer
	output *bufio.Scanner
}

func (w *tlsWeb) startOpenSSL(options ...string) *opensslSite {
	leaf := w.issue("shop.test", w.root)
	key, err := x509.MarshalPKCS8PrivateKey(leaf.key)
	w.must(err)
	file := w.writeFile(append(leaf.pem(), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})...))
	server := openssl(w.T,
		append([]string{"s_server", "-accept", "127.0.0.1:0", "-cert", file, "-state"}, options...)...)
	input, err := server.StdinPipe()
	w.must(err)

	output, err := server.StdoutPipe()
	w.must(err)
	server.Stderr = server.Stdout
	w.must(output.(*os.File).SetReadDeadline(time.Now().Add(eventually.DefaultLimit)))
	w.must(server.Start())
	w.Cleanup(func() { server.Wait() })
	s := &opensslSite{input, bufio.NewScanner(output)}
	w.siteAddress = strings.TrimPrefix(s.await("ACCEPT "), "ACCEPT ")
	return s
}

// await returns the next line of the server's output that contains one of texts.
func (s *opensslSite) await(texts ...string) string {
	for s.output.Scan() {
		if slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(s.output.Text(), text) }) {
			return s.output.Text()
		}
	}
	return ""
}

func (s *opensslSite) renegotiate() bool {
	io.WriteString(s.input, "r\n")
	return strings.Contains(s.await("write finished", "ERROR"), "finished")
}

func TestCertificates_ASiteMayRenegotiateButNotWithoutEnd(t *testing.T) {
	t.Parallel()
	for name, mirror := range map[string]bool{"inspect": false, "mirror": true} {
		t.Run(name, func(t *testing.T) { testRenegotiations(t, mirror) })
	}
}

func testRenegotiations(t *testing.T, mirror bool) {
	w := newTLSWeb(t, echoExit)
	server := w.startOpenSSL("-tls1_2")
	w.addExit("a")

	// a check of the front page would take the server's only connection
	w.setSite(site.Spec{Mirror: mirror, ControlPath: "/health"})
	g := w.startInspector()
	tunnel := g.openShop()
	const request = "POST / HTTP/1.1\r\nHost: shop.test\r\nContent-Length: 0\r\n\r\n"
	for n := range 6 {
		io.WriteString(tunnel.Conn, request)
		server.await("POST /")
		if !server.renegotiate() {
			t.Fatalf("the renegotiation for request %d has failed", n)
		}
		io.WriteString(server.input, "HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\npage")
		w.want("the response", text(tunnel.next("POST")), "page")
	}

	io.WriteString(tunnel.Conn, request)
	server.await("POST /")
	accepted := 0
	for accepted < 10 && server.renegotiate() {
		accepted++
	}
	w.want("renegotiations without data", fmt.Sprint(accepted), "4")
	w.want("fallbacks", fmt.Sprint(g.Stats().MirrorFallbacks), "0")
}

func TestIntermediates_AreFetchedOnceThroughTheExit(t *testing.T) {
	t.Parallel()
	for name, encode := range map[string]func(*tlsWeb, certified) []byte{
		"DER": func(_ *tlsWeb, c certified) []byte { return c.Raw },
		"PEM": func(_ *tlsWeb, c certified) []byte { return c.pem() },
		"PKCS7": func(w *tlsWeb, c certified) []byte {
			file, err := openssl(w.T, "crl2pkcs7", "-nocrl", "-outform", "DER",
				"-certfile", w.writeFile(append(w.root.pem(), c.pem()...))).Output()
			w.must(err)
			return file
		},
	} {
		t.Run(name, func(t *testing.T) {
			files := map[string][]byte{}
			w := newTLSWeb(t, func(rw http.ResponseWriter, v visit) {
				if v.URL.Path == "/moved" {
					http.Redirect(rw, v.Request, "/upper", http.StatusFound)
					return
				}
				rw.Write(files[v.URL.Path])
			})
			upper := w.issue("Upper", w.root)
			lower := w.issue("Lower", upper, linksTo("http://ca.test/moved"))
			files["/upper"] = encode(w, upper)
			files["/lower"] = encode(w, lower)
			w.startSite(presenting(w.issue("shop.test", lower,
				linksTo("ldap://ca.test/lower", "http://ca.test/lower"))))
			w.addExit("a")
			w.addExit("b", func(p *fleet.Proxy) { p.Endpoint.Scheme = "socks5" })
			w.want("the statuses", fmt.Sprint(w.startInspector().crawler("").crawl(16, numbered)), "map[200:16]")
			w.want("the downloads",
				fmt.Sprint(w.count("/lower"), w.count("/moved"), w.count("/upper"), len(w.seen())), "1 1 1 3")
		})
	}
}

func TestIntermediates_ReplaceAnExpiredOneAndCountInTheUsage(t *testing.T) {
	const padding = 50_000
	var current certified
	w := newTLSWeb(t, func(rw http.ResponseWriter, _ visit) {
		rw.Write(append(current.pem(), make([]byte, padding)...))
	})
	current = w.issue("CA", w.root)
	w.startSite(presenting(w.issue("shop.test", current, linksTo("http://ca.test/")),
		w.issue("CA", w.root, keyed(current.key), expired)))
	w.addExit("a", capped)
	w.want("the response", w.startInspector().crawler("").get("/").String(), "200 1")
	eventually.True(t, "the download is in the usage", func() bool {
		for u, err := range w.client.Usage(t.Context(), client.UsageByProxy, time.Hour) {
			w.must(err)
			return u.BytesDown > padding
		}
		return false
	})
}

func TestIntermediates_ABadLinkIsRefusedWithinBounds(t *testing.T) {
	t.Parallel()
	// The exit leads every address to the test's own server, which would deliver the right
	// certificate at /ca.
	for name, c := range map[string]struct {
		link      string
		downloads int
	}{
		"a private address":               {"http://10.0.0.1/ca", 0},
		"loopback as a number":            {"http://2130706433/ca", 0},
		"https":                           {"https://ca.test:8443/ca", 0},
		"a space in the query":            {"http://ca.test/ca?a b", 0},
		"a redirect to a private address": {"http://ca.test/private", 1},
		"endless redirects":               {"http://ca.test/endless", 5},
		"a huge file":                     {"http://ca.test/huge", 1},
		"a file without an end":           {"http://ca.test/stream", 1},
		"a silent server":                 {"http://ca.test/silent", 1},
		"a stalled body":                  {"http://ca.test/stalled", 1},
		"the certificate itself":          {"http://ca.test/leaf", 1},
		"a root that is not trusted":      {"http://ca.test/forged", 1},
	} {
		t.Run(name, func(t *testing.T) {
			var ca, leaf, forged certified
			w := newTLSWeb(t, func(rw http.ResponseWriter, v visit) {
				switch v.URL.Path {
				case "/ca":
					rw.Write(ca.Raw)
				case "/leaf":
					rw.Write(leaf.Raw)
				case "/forged":
					rw.Write(forged.Raw)
				case "/private":
					http.Redirect(rw, v.Request, "http://10.0.0.1/ca", http.StatusFound)
				case "/endless":
					http.Redirect(rw, v.Request, fmt.Sprint("/endless?", v.earlier), http.StatusFound)
				case "/huge":
					rw.Header().Set("Content-Length", fmt.Sprint(len(ca.pem())+1<<20))
					rw.Write(append(ca.pem(), make([]byte, 1<<20)...))
				case "/stream":
					for _, err := rw.Write(ca.pem()); err == nil; {
						_, err = rw.Write(ca.pem())
					}
				case "/stalled":
					rw.Write(ca.pem())
					http.NewResponseController(rw).Flush()
					fallthrough
				case "/silent":
					<-v.Context().Done()
				}
			})

			ca = w.issue("CA", w.root)
			forged = w.issue("CA", certified{}, keyed(ca.key))
			leaf = w.issue("shop.test", ca, linksTo(c.link))
			w.startSite(presenting(leaf))
			w.addExit("a")
			crawler := w.startInspector(func(o *gateway.Options) {
				if strings.HasSuffix(c.link, "/silent") || strings.HasSuffix(c.link, "/stalled") {
					o.DialTimeout = dialTimeoutToAwait
				}
			}).crawler("")
			w.want("two responses", fmt.Sprint(crawler.get("/"), ", ", crawler.get("/")), untrusted+", "+untrusted)
			w.want("the downloads", fmt.Sprint(len(w.seen())), fmt.Sprint(c.downloads))
			w.wantNoBan(2)
		})
	}
}

func TestIntermediates_AForgedDownloadSpoilsNothingForAnotherProxy(t *testing.T) {
	byExit := map[string]certified{}
	w := newTLSWeb(t, func(rw http.ResponseWriter, v visit) { rw.Write(byExit[v.exit].Raw) })
	vendorRoot := w.issue("Vendor", certified{})
	byExit["honest"] = w.issue("CA", w.root)
	byExit["forger"] = w.issue("CA", vendorRoot, keyed(byExit["honest"].key))
	byExit["vendor"] = byExit["forger"]
	w.startSite(presenting(w.issue("shop.test", byExit["honest"], linksTo("http://ca.test/"))))
	w.addExit("honest")
	w.addExit("forger")
	w.addExit("vendor", func(p *fleet.Proxy) { p.SiteCA = string(vendorRoot.pem()) })

	g := w.startInspector()
	w.want("through the vendor", g.crawler(",name=vendor").get("/").String(), "200 1")
	w.want("through the forger", g.crawler(",name=forger").get("/").String(), untrusted)
	w.want("through the honest proxy", g.crawler(",name=honest").get("/").String(), "200 1")
}

func TestTrust_ASiteSkipsVerificationOnlyForItsHostsAndNamespaceAndWhileItSaysSo(t *testing.T) {
	w := newTLSWeb(t, echoExit)
	w.startSite(presenting(w.issue("shop.test", w.root, expired)))
	w.addExit("a")
	foreign := *w.addExit("template")
	foreign.Key.Namespace = "stranger"
	foreign.UID = "foreign"
	foreign.Attributes = map[string]string{"name": "foreign"}
	w.put(&foreign)
	w.setSite(site.Spec{Hosts: []string{site.AnyHost}, UnverifiedHosts: []string{"shop.test"}})
	g := w.startInspector()
	crawler := g.crawler(",name=a")
	w.want("the host", crawler.get("/").String(), "200 1")
	w.want("a subdomain", crawler.get("https://www.shop.test/").String(), "200 1")
	w.want("a host that only * covers", crawler.get("https://other.test/").String(), untrusted)
	w.want("an exit of another namespace", g.crawler(",name=foreign").get("/").String(), untrusted)

	w.setSite(site.Spec{})
	eventually.True(t, "the idle connection is no longer used", func() bool {
		return crawler.get("/").String() == untrusted
	})
}

func TestTrust_AProxysCACountsOnlyThroughThatProxyAndWhileItHasIt(t *testing.T) {
	w := newTLSWeb(t, echoExit)
	vendorRoot := w.issue("Vendor", certified{})
	signed, public := presenting(w.issue("shop.test", vendorRoot)), presenting(w.issue("public.test", w.root))
	w.startSite(&tls.Config{Certificates: slices.Concat(signed.Certificates, public.Certificates)})
	vendor := w.addExit("vendor", func(p *fleet.Proxy) { p.SiteCA = string(vendorRoot.pem()) })
	w.addExit("other")
	g := w.startInspector()
	crawler := g.crawler(",name=vendor")
	w.want("through the vendor", crawler.get("/").String(), "200 1")
	w.want("a site that the vendor does not sign for", crawler.get("https://public.test/").String(), "200 1")
	w.want("a certificate for another name", crawler.get("https://wrong.test/").String(), untrusted)
	w.want("through another proxy", g.crawler(",name=other").get("/").String(), untrusted)

	w.put(vendor)
	eventually.True(t, "the idle connection is no longer used", func() bool {
		return crawler.get("/").String() == untrusted
	})
}
