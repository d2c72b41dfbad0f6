package http1

import (
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
)

func TestReadResponse_AcceptsTheVersionsThatClientsAccept(t *testing.T) {
	for line, valid := range map[string]bool{
		"HTTP/2 200": true, "HTTP/2.0 200 OK": true, "http/1.1 200 OK": true,
		"HTTP/9 200": false, "ICY 200 OK": false,
	} {
		var h Head
		err := h.ReadResponse(wire.Replay([]byte(line+"\r\nContent-Length: 0\r\n\r\n")), "GET", 1000)
		if valid != (err == nil && h.Status == 200) {
			t.Errorf("%q: status %d, error %v", line, h.Status, err)
		}
	}
}
