package health

import (
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

func TestProbe_NamesAWrongKindOfPort(t *testing.T) {
	// A SOCKS server reads the version byte, and then closes the connection or rejects the greeting.
	for name, reply := range map[string]string{"SOCKS that closes": "", "SOCKS that rejects": "\x05\xff", "TLS": "\x15\x03\x03\x00\x02\x02\x46"} {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		at := netip.MustParseAddrPort(l.Addr().String())
		for _, url := range []string{"http://origin.test/", "https://origin.test/"} {
			go func() {
				if conn, err := l.Accept(); err == nil {
					conn.Read(make([]byte, 1))
					conn.Write([]byte(reply))
					conn.Close()
				}
			}()
			r := NewProber(ProberOptions{}).Probe(t.Context(), Target{
				Endpoint: fleet.Endpoint{Scheme: "http", Host: "127.0.0.1", Port: int32(at.Port())}, Probe: v1alpha1.Probe{URL: url, Timeout: time.Minute},
			})
			if r.Reason != v1alpha1.ReasonBadResponse || !strings.Contains(r.Message, "SOCKS or TLS port, use the scheme socks5 or https") {
				t.Errorf("%s, %s: %+v", name, url, r)
			}
		}
	}
}
