package wire

import (
	"net/http"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

// Established returns the response to a CONNECT whose tunnel is c.
func Established(c *Conn) *message.Response {
	t := &tunnel{conn: c}
	t.response = message.Response{
		Status: http.StatusOK, Reason: "Connection established",
		Body:   t,
		Tunnel: c,
	}
	return &t.response
}

// tunnel is the empty body of the response to a CONNECT. Closing it closes the tunnel.
type tunnel struct {
	message.Buffer
	conn     *Conn
	response message.Response
}

// Close implements message.Body.
func (t *tunnel) Close() { t.conn.Cut() }
