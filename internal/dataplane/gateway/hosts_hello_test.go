package gateway_test

import (
	"bytes"
	"crypto/ecdh"
	"crypto/rand"
	"crypto/tls"
	"fmt"
	"net"
	"slices"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

// helloOf returns the records with which a client begins.
func helloOf(config *tls.Config) []byte {
	c, peer := net.Pipe()
	defer peer.Close()
	go tls.Client(c, config).Handshake()
	hello := make([]byte, 1<<14)
	n, _ := peer.Read(hello)
	return hello[:n]
}

// inRecordsOf splits the content of one record.
func inRecordsOf(size int, record []byte) (split []byte) {
	for part := range slices.Chunk(record[5:], size) {
		split = append(append(split, 22, 3, 1, 0, byte(len(part))), part...)
	}
	return split
}

// encryptedHello returns a hello for inner whose visible name is outer.
func encryptedHello(inner, outer string) []byte {
	key, _ := ecdh.X25519().GenerateKey(rand.Reader)
	content := slices.Concat([]byte{1, 0, 0x20, 0, 32}, key.PublicKey().Bytes(),
		[]byte{0, 4, 0, 1, 0, 1, 32, byte(len(outer))}, []byte(outer), []byte{0, 0})
	config := unverified(inner)
	config.EncryptedClientHelloConfigList = append([]byte{0, byte(len(content) + 4), 0xfe, 0x0d, 0, byte(len(content))},
		content...)
	return helloOf(config)
}

func TestHosts_NoByteOfAHelloWithAnotherNameReachesTheSite(t *testing.T) {
	w := newLimitedWeb(t, echoExit)
	g := w.startInspector()
	shop, news, warning := helloOf(unverified("WWW.shop.test")), helloOf(unverified("news.test")), []byte{
		21, 3, 1, 0, 2, 1, 90,
	}
	const serverHello, denied, closed = "\x16\x03\x03", "\x15\x03\x03\x00\x02\x02\x31", ""
	for name, c := range map[string]struct {
		sent []byte
		want string
	}{
		"an allowed name":               {shop, serverHello},
		"an allowed name in many parts": {inRecordsOf(3, shop), serverHello},
		"no name":                       {helloOf(unverified("")), serverHello},
		"an allowed outer name":         {encryptedHello("shop.test", "shop.test"), serverHello},
		"another name":                  {news, denied},
		"another name in many parts":    {inRecordsOf(3, news), denied},
		"another name after a warning":  {append(warning, news...), denied},
		"another outer name":            {encryptedHello("shop.test", "front.test"), denied},
		"a denied name with a final dot": {
			bytes.Replace(helloOf(unverified("ads.shop.testx")), []byte("testx"), []byte("test."), 1), denied,
		},
		"a hello that cannot be read": {[]byte{22, 3, 1, 0, 5, 1, 0, 0, 1, 0}, denied},
		"half a hello":                {news[:len(news)/2], closed},
		"another protocol":            {[]byte("GET / HTTP/1.1\r\n\r\n"), "HTTP/1.0 400"},
	} {
		tunnel := g.connect("shop.test", "")
		for segment := range slices.Chunk(c.sent, 100) {
			tunnel.Conn.Write(segment)
		}

		if c.want == closed {
			tunnel.Conn.(*net.TCPConn).CloseWrite()
			w.want(name, fmt.Sprint(tunnel.closed()), "true")
		}

		got, _ := tunnel.in.Peek(len(c.want))
		w.want(name, string(got), c.want)
		tunnel.Conn.Close()
	}

	w.awaitRefusals("host_not_allowed", "news.test", "news.test", "news.test", "front.test", "shop.test", "shop.test")
	greeting, _ := g.send("CONNECT shop.test:25", g.credentials("")).in.ReadString('\n')
	w.want("a server that speaks first", greeting, "220 hello\r\n")
}

func TestHosts_ApplyToTunnelsThatAreRelayedAfterAll(t *testing.T) {
	w := newLimitedWeb(t, echoExit)
	w.sites.Set(site.NewIndex([]*site.Spec{
		{Namespace: "ns", Name: "exempt", Hosts: []string{"exempt.test"}, Passthrough: true},
	}))

	g := w.startInspector()
	for _, config := range []*tls.Config{unverified("news.test", "h2"), unverified("exempt.test")} {
		if err := g.connect("shop.test", ",inspect").secure(config); !isDenied(err) {
			t.Errorf("%s: %v", config.ServerName, err)
		}
	}

	w.awaitRefusals("host_not_allowed", "news.test", "exempt.test")
	w.want("connections", fmt.Sprint(w.connections.Load()), "0")
	w.must(g.connect("shop.test", ",inspect").secure(unverified("shop.test", "h2")))
}
