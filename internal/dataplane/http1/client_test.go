package http1

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

func TestRoundTrip_GetsTheResponseOfASiteThatDoesNotReadABufferedBody(t *testing.T) {
	conn, site := net.Pipe()
	defer site.Close()

	go func() {
		http.ReadRequest(bufio.NewReader(site))
		io.WriteString(site, "HTTP/1.1 403 Forbidden\r\nContent-Length: 0\r\n\r\n")
	}()

	req := &message.Request{
		Method: http.MethodPost, Length: 1 << 20, Authority: "a", Path: "/",
		Body: &message.Buffer{Content: make([]byte, 1<<20)}, Client: message.NoClient{},
	}
	resp, failed := RoundTrip(t.Context(), req, Hop{Conn: wire.New(conn), Timeout: eventually.DefaultLimit})
	if failed != nil {
		t.Fatal(failed)
	}
	defer resp.Body.Close()
	if resp.Status != http.StatusForbidden {
		t.Errorf("got status %d", resp.Status)
	}
}
