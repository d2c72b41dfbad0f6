package catch

import (
	"bytes"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/proxyenv"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/http1"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
)

const (
	// tlsHandshake is the first byte that a TLS client sends.
	tlsHandshake = 22
	maxHeadBytes = 64 << 10
)

// opening is what a client's first bytes say about its connection.
type opening struct {
	// host is the site's name in lower case, or "" if the client shows none.
	host string
	// isHTTP says that the client can read a response of the gateway.
	isHTTP bool
	// isForProxy says that the client takes its peer for a proxy.
	isForProxy bool
}

// readOpening consumes nothing. It blocks until the first bytes are complete, or a read fails. port is
// the one to which the client has connected.
func readOpening(client *wire.Conn, port uint16) opening {
	first, err := client.Peek(1)
	if err != nil {
		return opening{}
	}
	if first[0] == tlsHandshake {
		name, _ := wire.ServerName(client) // A malformed hello shows no name.
		return opening{host: validHost(name)}
	}

	if isSOCKS(client.Buffered()) {
		return opening{isForProxy: true}
	}

	for !http1.Complete(client.Buffered()) {
		data := client.Buffered()
		if http1.Sniff(data) == http1.OtherProtocol || len(data) >= maxHeadBytes || client.Fill() != nil {
			return opening{}
		}
	}
	return openingOfRequest(client.Buffered(), port)
}

// isSOCKS reports whether data is the whole first message of a client of SOCKS5 (RFC 1928) or SOCKS4.
func isSOCKS(data []byte) bool {
	const connect, shortestOfSOCKS4 = 1, 9
	if len(data) > 2 && data[0] == 5 {
		return len(data) == 2+int(data[1])
	}
	return len(data) >= shortestOfSOCKS4 && data[0] == 4 && data[1] == connect && data[len(data)-1] == 0
}

func openingOfRequest(data []byte, port uint16) opening {
	var head http1.Head
	replay := wire.Replay(bytes.Clone(data))
	defer replay.Close() //nolint:errcheck // only read
	if head.ReadRequest(replay, maxHeadBytes) != nil {
		return opening{}
	}

	o := opening{isHTTP: true}
	isAbsolute := !strings.HasPrefix(head.Target, "/") && strings.Contains(head.Target, "://")
	switch host := head.Find("Host"); {
	case head.Method == http.MethodConnect:
		o.isForProxy = true
	case isAbsolute: // Host does not name the peer. A few clients also send this form to sites.
		target, err := url.Parse(head.Target)
		isForOtherPort := err == nil && !strings.HasSuffix(proxyenv.AddressOf(target), ":"+strconv.Itoa(int(port)))
		o.isForProxy = isForOtherPort || head.Find("Proxy-Authorization") != nil
	case host != nil:
		o.host = validHost((&url.URL{Host: host.Value}).Hostname())
	}
	return o
}

// validHost returns "" unless name can be the host of a CONNECT. An IPv6 address is left out, because
// the connection's own address says the same.
func validHost(name string) string {
	host, valid := forwardproxy.ParseHost(name)
	if !valid || strings.Contains(host, ":") {
		return ""
	}
	return strings.ToLower(host)
}
