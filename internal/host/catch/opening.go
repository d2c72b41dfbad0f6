package catch

import (
	"bytes"
	"net/http"
	"net/url"
	"strings"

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

// readOpening consumes nothing. It blocks until the first bytes are complete, or a read fails.
func readOpening(client *wire.Conn) opening {
	first, err := client.Peek(1)
	if err != nil {
		return opening{}
	}
	if first[0] == tlsHandshake {
		name, _ := wire.ServerName(client) // A malformed hello shows no name.
		return opening{host: validHost(name)}
	}

	for !http1.Complete(client.Buffered()) {
		data := client.Buffered()
		if http1.Sniff(data) == http1.OtherProtocol || len(data) >= maxHeadBytes || client.Fill() != nil {
			return opening{}
		}
	}
	return openingOfRequest(client.Buffered())
}

func openingOfRequest(data []byte) opening {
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
		o.isForProxy = head.Find("Proxy-Authorization") != nil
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
