package upstream

import (
	"cmp"
	"errors"
	"net/http"
	"sync"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/proxyspec"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/http1"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
)

// bodyTime bounds the wait for the body of an error response.
const bodyTime = time.Second

// ErrorBody returns a function that buffers the beginning of an error response's body from c, and
// consumes none of it.
func ErrorBody(c *wire.Conn, response *message.Head) func() []byte {
	return sync.OnceValue(func() []byte {
		return http1.Peek(c, response.Length, site.BodyLimit, time.Now().Add(bodyTime)).Content
	})
}

// explainSOCKS applies the vendor's error rules in p.Errors to err, the result of a SOCKS5
// handshake. For the rules, a SOCKS5 reply counts as the closest HTTP status, with the reply's name
// as the reason phrase.
func explainSOCKS(p *proxyspec.Proxy, err error) error {
	if len(p.Errors) == 0 {
		return err
	}

	var response message.Head
	if refused, is := errors.AsType[*RefusedError](err); is {
		response = message.Head{Status: refused.Status, Reason: refused.Reply}
	} else if errors.Is(err, ErrAuth) {
		response = message.Head{Status: http.StatusProxyAuthRequired}
	}
	return cmp.Or(p.ExplainOwn(&response, func() []byte { return nil }), err)
}
