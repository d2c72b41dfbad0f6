package forwardproxy

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/net/proxy"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

// through sends raw bytes to the proxy and returns both ends, with {origin} replaced by the
// destination's address.
func through(t *testing.T, raw string) (client, origin *peer) {
	t.Helper()
	l := listen(t)
	_, address := startProxy(t, Config{})
	client = dialPeer(t, address)
	client.send(strings.ReplaceAll(raw, "{origin}", l.Addr().String()))
	return client, accept(t, l)
}

func TestForward_KeepsOrderCaseAndSpacingOfFields(t *testing.T) {
	const before, after = "sec-ch-ua: \"X\";v=\"1\"\r\nDNT:1\r\n", "x-b:  2 \r\nCookie: a\r\nPragma: no-cache\r\nX-b: \xe4\r\n\r\n"
	client, origin := through(t,
		"GET http://{origin}/ HTTP/1.1\r\n"+before+"hOsT: {origin}\r\nConnection: close, X-Hop\r\nX-Hop: 1\r\n"+after)
	origin.expect("GET / HTTP/1.1\r\n" + before + "hOsT: " + origin.LocalAddr().String() + "\r\n" + after)
	const response = "HTTP/1.1 299 Fine by me\r\nzz: 1\r\ncontent-length: 2\r\nETAG: x\r\n"
	origin.send(response + "Connection: close, X-Hop\r\nX-Hop: 1\r\n\r\nok")
	client.expect(response + "Connection: close\r\n\r\nok")
	client.expectClosed()
}

func TestForward_AcceptsWhatIsUnambiguous(t *testing.T) {
	client, origin := through(t, "\r\nGET http://{origin}/ HTTP/1.1\nX-Folded: a\n\tb\n\n")
	origin.expect("GET / HTTP/1.1\r\nHost: " + origin.LocalAddr().String() + "\r\nX-Folded: a b\r\n\r\n")
	origin.send("HTTP/1.1 200\nX-Padded : 1\nnot a field\nBad Name: 1\nTransfer-Encoding: Chunked\n\n02 ;ext\nok\n0\n\n")
	client.expect("HTTP/1.1 200 \r\nX-Padded: 1\r\nTransfer-Encoding: Chunked\r\n\r\n2\r\nok\r\n0\r\n\r\n")
}

func TestForward_HalfClosedClientGetsTheResponse(t *testing.T) {
	client, origin := exchangeWith(t, Config{}, "GET", "\r\n")
	must(t, client.CloseWrite())
	origin.send("HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok")
	if _, body := client.answer("GET"); body != "ok" {
		t.Fatalf("got %q", body)
	}
}

func TestForward_HTTP10ClientGetsNoInterimResponseAndNoChunks(t *testing.T) {
	client, origin := through(t, "GET http://{origin}/ HTTP/1.0\r\nConnection: keep-alive\r\n\r\n")
	origin.head()
	origin.send("HTTP/1.1 103 Early Hints\r\n\r\nHTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nok\r\n0\r\nX: 1\r\n\r\n")
	client.expect("HTTP/1.1 200 OK\r\nConnection: close\r\n\r\nok")
	client.expectClosed()
}

func TestForward_UnparsableResponseIsAProtocolError(t *testing.T) {
	for _, response := range []string{
		"SSH-2.0-x\r\n", "HTTP/1.1 20 OK\r\n\r\n", "HTTP/1.1 2000 OK\r\n\r\n",
		"HTTP/1.1 200 OK\r\nContent-Length: 5, 6\r\n\r\nhello!",
	} {
		client, origin := exchangeWith(t, Config{}, "GET", "\r\n")
		origin.send(response)
		if resp, _ := client.answer("GET"); resp.StatusCode != http.StatusBadGateway ||
			!strings.HasSuffix(resp.Header.Get("Proxy-Status"), "error=http_protocol_error") {
			t.Errorf("%q: got %s, %v", response, resp.Status, resp.Header)
		}
	}
}

func TestForward_AResponseWithUnclearFramingGetsOneLengthAndEndsItsConnection(t *testing.T) {
	const chunks, chunked = "\r\n2\r\nok\r\n0\r\n\r\n", "Transfer-Encoding: chunked\r\n"
	const length = "Content-Length: 2\r\n\r\nok"
	for response, want := range map[string]string{
		"1.1 200 OK\r\nContent-Length: 50\r\n" + chunked + chunks:                          chunked + chunks,
		"1.1 200 OK\r\n" + chunked + "Content-Length: 1\r\nContent-Length: 2\r\n" + chunks: chunked + chunks,
		"1.1 200 OK\r\n" + chunked + chunked + chunks:                                      chunked + chunks,
		"1.1 200 OK\r\nTransfer-Encoding: chunked, identity\r\n" + chunks:                  chunked + chunks,
		"1.1 200 OK\r\nTransfer-Encoding : chunked\r\n" + chunks:                           chunked + chunks,
		"1.0 200 OK\r\nConnection: keep-alive\r\n" + chunked + chunks:                      chunked + chunks,
		"1.1 200 OK\r\nTransfer-Encoding: gzip\r\n" + chunked + chunks:                     "Transfer-Encoding: gzip, chunked\r\n" + chunks,
		"1.1 200 OK\r\nTransfer-Encoding: identity\r\n" + length:                           length,
		"1.1 200 OK\r\nContent-Length: none\r\n" + length:                                  length,
		"1.1 200 OK\r\nContent-Length : 2\r\n\r\nok":                                       length,
		"1.1 200 OK\r\nX: a\rContent-Length: 50\r\n" + length:                              "X: a Content-Length: 50\r\n" + length,
	} {
		t.Run(response, func(t *testing.T) {
			client, origin := exchangeWith(t, Config{}, "GET", "\r\n")
			origin.send("HTTP/" + response)
			client.expect("HTTP/1.1 200 OK\r\n" + want)
			origin.expectClosed()
		})
	}
}

func TestForward_AmbiguousChunksNeverEndARequest(t *testing.T) {
	for _, body := range []string{
		"1\na\r\n0\r\n\r\n", "1;x\ny\r\na\r\n0\r\n\r\n", "1\r\nab\r\n0\r\n\r\n",
		"1\r\na\n0\r\n\r\n", "0x1\r\na\r\n0\r\n\r\n", "-0\r\n\r\n", " 0\r\n\r\n",
		"10000000000000000\r\n\r\n", "0\r\n\n", "0\r\nGET /smuggled HTTP/1.1\r\n\r\n",
		"0\r\nContent-Length : 5\r\n\r\n",
	} {
		client, origin := exchangeWith(t, Config{}, "POST", "Transfer-Encoding: chunked\r\n\r\n"+body)
		if got, _ := io.ReadAll(origin.in); bytes.Contains(got, []byte("0\r\n")) {
			t.Errorf("%q: the destination got %q", body, got)
		}
		if resp, _ := client.answer("POST"); resp.StatusCode != http.StatusBadRequest || !resp.Close {
			t.Errorf("%q: got %s", body, resp.Status)
		}
	}
}

func TestForward_SurplusOfAResponseNeverReachesTheNextClient(t *testing.T) {
	l := listen(t)
	_, address := startProxy(t, Config{})
	client := dialPeer(t, address)
	for _, want := range []string{"one", "two"} {
		client.send("GET http://" + l.Addr().String() + "/ HTTP/1.1\r\n\r\n")
		origin := accept(t, l)
		origin.head()
		origin.send("HTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\n" + want +
			"HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\nevil")
		if _, body := client.answer("GET"); body != want {
			t.Fatalf("got %q, want %q", body, want)
		}
	}
}

func TestForward_RepeatsOnlyIdempotentRequestsAfterAStaleConnection(t *testing.T) {
	const empty = "HTTP/1.1 204 No Content\r\n\r\n"
	for method, want := range map[string]int{"GET": http.StatusNoContent, "POST": http.StatusBadGateway} {
		l := listen(t)
		_, address := startProxy(t, Config{})
		client, request := dialPeer(t, address), method+" http://"+l.Addr().String()+"/ HTTP/1.1\r\n\r\n"
		client.send(request + request)
		origin := accept(t, l)
		origin.head()
		origin.send(empty)
		client.answer(method)
		origin.head()
		must(t, origin.Close())
		if method == "GET" {
			accept(t, l).send(empty)
		}

		if resp, _ := client.answer(method); resp.StatusCode != want {
			t.Errorf("%s: got %s", method, resp.Status)
		}
	}
}

func TestConnect_RejectionClosesTheConnection(t *testing.T) {
	l := listen(t)
	_, address := startProxy(t, Config{})
	client := dialPeer(t, address)
	client.send("CONNECT a.example:0 HTTP/1.1\r\n\r\nGET http://" + l.Addr().String() + "/ HTTP/1.1\r\n\r\n")
	client.answer("GET")
	client.expectClosed()
}

func TestTunnel_EndsWhenTheClientIgnoresTheDestinationsClose(t *testing.T) {
	l := listen(t)
	s, address := startProxy(t, Config{IdleTimeout: time.Hour, HalfClosedTimeout: time.Millisecond})
	_, upstream := tunnel(t, address, l)
	must(t, upstream.Close())
	eventually.True(t, "the tunnel is closed", func() bool { return s.Connections() == 0 })
}

func TestServer_RejectsAnotherProtocolWithoutWaiting(t *testing.T) {
	_, address := startProxy(t, Config{HeaderTimeout: maxHeaderTimeout})
	for _, greeting := range []string{"\x16\x03\x01\x02\x00", "\x05\x01\x00", "hello\r\n", "PRI * HTTP/2.0\r\n"} {
		client := dialPeer(t, address)
		client.send(greeting)
		if resp, _ := client.answer("GET"); resp.StatusCode != http.StatusBadRequest {
			t.Errorf("%q: got %s", greeting, resp.Status)
		}
	}
}

func TestServer_AnIdleConnectionDoesNotKeepItsLastRequestInMemory(t *testing.T) {
	const connections, size = 100, 60_000
	heap := func() int64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.GC() // a sync.Pool keeps its items for one cycle
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}

	_, address := startProxy(t, Config{})
	before := heap()
	for range connections {
		client := dialPeer(t, address)
		client.send("OPTIONS http://a.example/ HTTP/1.1\r\nMax-Forwards: 0\r\nCookie: " +
			strings.Repeat("a", size) + "\r\n\r\n")
		client.expect("HTTP/1.1 200 OK\r\n")
	}

	if each := (heap() - before) / connections; each > size/3 {
		t.Errorf("each idle connection takes %d bytes", each)
	}
}

func TestServer_SilentConnectionsDoNotKeepClientsOut(t *testing.T) {
	l := listen(t)
	_, address := startProxy(t, Config{MaxAnonymous: 2, HeaderTimeout: maxHeaderTimeout})
	client, upstream := tunnel(t, address, l)
	oldest := dialPeer(t, address)
	dialPeer(t, address)
	tunnel(t, address, l)
	oldest.expectClosed()
	client.send("still")
	upstream.expect("still")
}

// The transfers run at the same time, in both directions, and are more than there are pipes to
// splice them.
func TestServer_LargeTransfersArriveIntact(t *testing.T) {
	origin := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if r.ContentLength > 0 {
			w.Header().Set("Content-Length", fmt.Sprint(len(body)))
		}
		w.Write(body)
	}))
	defer origin.Close()

	_, address := startProxy(t, Config{SOCKS5: true, Authorize: StaticCredentials("u", "p")})
	socks, err := proxy.SOCKS5("tcp", address, &proxy.Auth{User: "u", Password: "p"}, &net.Dialer{})
	must(t, err)
	transports := []*http.Transport{
		{Proxy: http.ProxyURL(&url.URL{Scheme: "http", User: url.UserPassword("u", "p"), Host: address})},
		{DialContext: socks.(proxy.ContextDialer).DialContext},
	}

	var all sync.WaitGroup
	for i := range 40 {
		all.Go(func() {
			data := make([]byte, 1<<19+i)
			rand.NewChaCha8([32]byte{byte(i)}).Read(data)
			var body io.Reader = bytes.NewReader(data)
			if i%4 > 1 {
				body = io.MultiReader(body) // hides the length
			}

			resp, err := (&http.Client{Transport: transports[i%2]}).Post(origin.URL, "", body)
			if err != nil {
				t.Error(err)
				return
			}
			defer resp.Body.Close()
			if got, err := io.ReadAll(resp.Body); err != nil || sha256.Sum256(got) != sha256.Sum256(data) {
				t.Errorf("transfer %d: got %d of %d bytes, %v", i, len(got), len(data), err)
			}
		})
	}

	all.Wait()
	for _, transport := range transports {
		transport.CloseIdleConnections()
	}
}

func TestSOCKS_RejectsBadRequests(t *testing.T) {
	const login, welcome = "\x05\x02\x00\x02" + "\x01\x01u\x01p", "\x05\x02" + "\x01\x00"
	reply := func(code byte) string { return welcome + string(socksReply(code)) }
	_, address := startProxy(t, Config{
		SOCKS5: true, Authorize: StaticCredentials("u", "p"),
		Dial: NewDialer(DestinationPolicy{}, prefixes("127.0.0.1/32")[0].Addr(), 0),
	})
	for name, tc := range map[string][2]string{
		"no credentials":       {"\x05\x01\x00", "\x05\xff"},
		"wrong password":       {"\x05\x01\x02\x01\x01u\x01x", "\x05\x02\x01\x01"},
		"UDP":                  {login + "\x05\x03\x00\x01\x7f\x00\x00\x01\x00\x50", reply(socksBadCommand)},
		"unknown address type": {login + "\x05\x01\x00\x09", reply(socksBadAddress)},
		"line break in a name": {login + "\x05\x01\x00\x03\x04a\r\nb\x00\x50", reply(socksBadAddress)},
		"prohibited address":   {login + "\x05\x01\x00\x01\x7f\x00\x00\x01\x00\x50", reply(socksNotAllowed)},
	} {
		t.Run(name, func(t *testing.T) {
			client := dialPeer(t, address)
			client.send(tc[0])
			client.expect(tc[1])
			client.expectClosed()
		})
	}
}
