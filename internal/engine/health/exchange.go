package health

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/proxyspec"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/upstream"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
)

// UserAgent is that of every probe.
const UserAgent = "egress-proxies-operator"

var errReadLimit = errors.New("larger than 64 KiB")

// These constants bound what a probe reads. A larger header is a BadResponse, and the rest of a
// larger body is not read.
const (
	maxHeaderBytes = 64 << 10
	maxBodyBytes   = 64 << 10
	// maxInterim is how many 1xx responses may precede the final response.
	maxInterim = 5
)

// exchange is one probe over one connection to the proxy. The connection's deadline bounds all of
// its steps.
type exchange struct {
	conn   *wire.Conn
	via    *proxyspec.Proxy
	answer *bufio.Reader // reads the probe URL's response
	url    probeURL
	target Target
	roots  *upstream.Roots
	now    func() time.Time
	// quotesRefusals is as in ProberOptions.
	quotesRefusals bool
	// requests is 1 once the request has been sent, unless the vendor does not bill it. Otherwise
	// it is 0.
	requests int64
}

// answer is what a successful probe learned.
type answer struct {
	status  int
	exit    string
	country string
	// bytes counts the bytes to and from the proxy. It is set after a failure too.
	bytes int64
	// requests counts the billed requests of the probe. It is set after a failure too.
	requests int64
}

func (a *answer) addTrafficOf(earlier answer) {
	a.bytes += earlier.bytes
	a.requests += earlier.requests
}

func (x *exchange) run() (got answer, failed *failure) {
	if !x.tunnelled() {
		return x.get(x.conn, x.url.absolute, x.via.Authorization())
	}
	if err := upstream.Tunnel(x.conn, x.via, x.url.authority, "User-Agent: "+UserAgent+"\r\n"); err != nil {
		return answer{}, x.withWords(tunnelFailure(x.via, err), upstream.ResponseOf(err))
	}
	if !x.url.https {
		return x.get(x.conn, x.url.path, "")
	}

	conf, err := x.tlsConfig()
	if err != nil {
		return answer{}, &failure{
			reason:  v1alpha1.ReasonTLSFailed,
			message: "spec.healthCheck.tls.caBundle contains no PEM certificate",
		}
	}

	inner := tls.Client(x.conn, conf)
	// HandshakeContext would start a goroutine, and the connection already has a deadline. inner is
	// never closed, because its Close would wait to write an alert. Closing the underlying
	// connection is enough.
	if err := inner.Handshake(); err != nil { //nolint:noctx // the deadline is on the connection, as said above
		return answer{}, tlsFailure(x.url.host, err)
	}
	return x.get(inner, x.url.path, "")
}

func (x *exchange) tunnelled() bool { return x.url.https || x.via.Scheme == proxyspec.SOCKS5 }

func (x *exchange) tlsConfig() (*tls.Config, error) {
	roots, err := x.roots.Pool(x.target.Probe.CABundle)
	if err != nil {
		return nil, err
	}

	return &tls.Config{
		ServerName: x.url.host,
		RootCAs:    roots,
		NextProtos: []string{"http/1.1"},
		MinVersion: tls.VersionTLS12,
		// A probe's content is no secret. The post-quantum key exchange would add a third to its
		// CPU time and 2 kB to its traffic.
		CurvePreferences:   []tls.CurveID{tls.X25519, tls.CurveP256, tls.CurveP384, tls.CurveP521},
		Time:               x.now,
		InsecureSkipVerify: x.target.Probe.InsecureSkipVerify, //nolint:gosec // asked for in the spec of this Proxy
	}, nil
}

// get requests uri over rw and checks the response. authorization is empty inside a tunnel.
func (x *exchange) get(rw io.ReadWriter, uri, authorization string) (got answer, failed *failure) {
	inTunnel := x.tunnelled()
	fields := authorization
	if !inTunnel { // a response from the proxy's cache would say nothing about its way to the target
		fields += "Cache-Control: no-cache\r\nPragma: no-cache\r\n"
	}

	_, err := fmt.Fprintf(rw,
		"GET %s HTTP/1.1\r\nHost: %s\r\nUser-Agent: %s\r\nAccept: */*\r\nAccept-Encoding: identity\r\n%sConnection: close\r\n\r\n",
		uri, x.url.hostHeader, UserAgent, fields)
	if err != nil {
		return answer{}, responseFailure(stageRequest, err)
	}

	x.requests++
	limited := &boundedReader{r: rw, left: maxHeaderBytes}
	x.answer.Reset(limited)
	resp, err := readResponse(x.answer) //nolint:bodyclose // would read the rest of the body; the connection is closed instead
	if err != nil && !inTunnel {
		return answer{}, firstResponseFailure(stageAnswer, limited.cause(err))
	}
	if err != nil {
		return answer{}, responseFailure(stageAnswer, limited.cause(err))
	}

	limited.left = maxBodyBytes
	mayBeFromProxy := !inTunnel || x.target.ReadsTunnels
	if mayBeFromProxy {
		if failed := explainResponse(x.via, resp); failed != nil {
			if x.target.Rotating.HasFreeErrors() {
				x.requests = 0
			}
			return answer{}, failed
		}
	}

	x.showResponse(resp)
	switch {
	case !inTunnel && resp.StatusCode == http.StatusProxyAuthRequired:
		failed = proxyAuthFailure(x.via)
	case !expected(resp.StatusCode, x.target.Probe.ExpectedStatus):
		failed = statusFailure(resp.StatusCode, x.target.Probe.ExpectedStatus, inTunnel)
		failed.proxyForbids = !inTunnel && resp.StatusCode == http.StatusForbidden && isFromProxy(resp.Header)
	}
	if failed != nil && mayBeFromProxy {
		failed = x.withWords(failed, new(headOf(resp, resp.ContentLength)))
	}
	if failed != nil {
		return answer{}, failed
	}

	var body bytes.Buffer
	to := io.Discard
	if x.target.Probe.ObserveExit || x.target.ObserveCountry {
		to = &body
	}
	if _, err := io.Copy(to, resp.Body); err != nil && !errors.Is(limited.cause(err), errReadLimit) {
		return answer{}, responseFailure(stageBody, limited.cause(err))
	}

	got.status = resp.StatusCode
	if body.Len() > 0 {
		got.observe(&x.target, body.Bytes())
	}
	return got, nil
}

// observe reads the exit address and the country from the probe's page, as far as t asks for them.
func (a *answer) observe(t *Target, page []byte) {
	exit, country := readPage(page)
	if t.Probe.ObserveExit {
		a.exit = exit
	}
	if t.ObserveCountry {
		a.country = country
	}
}

// readResponse reads the final response, and skips 1xx responses before it.
func readResponse(r *bufio.Reader) (*http.Response, error) {
	for range maxInterim + 1 {
		resp, err := http.ReadResponse(r, nil)
		if err != nil {
			return nil, err
		}
		if !interim(resp.StatusCode) {
			return resp, nil
		}
	}
	return nil, upstream.ErrInterim
}

func interim(status int) bool {
	return status >= 100 && status < 200 && status != http.StatusSwitchingProtocols
}

func expected(status, want int) bool {
	if want == 0 {
		return success(status)
	}
	return status == want
}

func success(status int) bool { return status >= 200 && status <= 299 }

// boundedReader is a reader that fails with errReadLimit after left bytes.
type boundedReader struct {
	r    io.Reader
	left int
	// failed is the error of the last Read.
	failed error
}

func (b *boundedReader) Read(p []byte) (n int, err error) {
	if b.left <= 0 {
		err = errReadLimit
	} else {
		n, err = b.r.Read(p[:min(len(p), b.left)])
		b.left -= n
	}
	b.failed = err
	return n, err
}

// cause returns the read error behind the parser's error err, if there is one. bufio.Reader.ReadLine
// returns a partial line without its error, so a timeout would otherwise look like a malformed line.
func (b *boundedReader) cause(err error) error {
	if b.failed != nil {
		return b.failed
	}
	return err
}
