package catch

import (
	"bytes"
	"net"
	"net/url"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
)

func TestOpening_NamesOnlyThePeer(t *testing.T) {
	for first, want := range map[string]opening{
		"GET / HTTP/1.1\r\nhost: Shop.Example:8080\r\n\r\n":                    {host: "shop.example", isHTTP: true},
		"GET /?to=http://a/ HTTP/1.1\r\nHost: shop.example\r\n\r\n":            {host: "shop.example", isHTTP: true},
		"GET / HTTP/1.1\r\nHost: a\r\nProxy-Authorization: Basic x\r\n\r\n":    {host: "a", isHTTP: true},
		"GET / HTTP/1.1\r\nHost: [2001:db8::1]\r\n\r\n":                        {isHTTP: true},
		"GET / HTTP/1.1\r\nHost: a b\r\n\r\n":                                  {isHTTP: true},
		"GET http://a/ HTTP/1.1\r\nHost: a\r\n\r\n":                            {isHTTP: true},
		"GET http://a/ HTTP/1.1\r\nHost: a\r\nProxy-Authorization: x\r\n\r\n":  {isHTTP: true, isForProxy: true},
		"CONNECT a:443 HTTP/1.1\r\nHost: a:443\r\n\r\n":                        {isHTTP: true, isForProxy: true},
		"GET / HTTP/1.1\r\nHost: a\r\nX: " + strings.Repeat("x", maxHeadBytes): {},
		"GET http://a:8080/ HTTP/1.1\r\nHost: a:8080\r\n\r\n":                  {isHTTP: true, isForProxy: true},
		"\x05\x02\x00\x02":                       {isForProxy: true},
		"\x04\x01\x00\x50\x01\x02\x03\x04me\x00": {isForProxy: true},
		"\x05\x02\x00\x02more":                   {},
		"SSH-2.0-OpenSSH_9.2\r\n":                {},
		"\x16\x03\x01\x00\x01x":                  {},
	} {
		if got := readOpening(wire.Replay([]byte(first)), 80); got != want {
			t.Errorf("%.80q: got %+v, want %+v", first, got, want)
		}
	}
}

func FuzzOpening(f *testing.F) {
	f.Add([]byte("GET / HTTP/1.1\r\nHost: shop.example\r\n\r\n"))
	f.Add([]byte{22, 3, 1, 0, 5, 1, 0, 0, 1, 7})
	f.Fuzz(func(t *testing.T, first []byte) {
		client := wire.Replay(bytes.Clone(first))
		o := readOpening(client, 80)
		if !bytes.Equal(client.Buffered(), first) {
			t.Errorf("%q is left for the site", client.Buffered())
		}
		if u, err := url.Parse("//" + net.JoinHostPort(o.host, "80")); err != nil || u.Hostname() != o.host {
			t.Errorf("the host %q cannot be that of a CONNECT", o.host)
		}
	})
}
