package health

import (
	"net"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

func TestProbe_NamesAWrongKindOfPort(t *testing.T) {
	// A SOCKS server reads the version byte, and then closes the connection or rejects the greeting.
	for name, reply := range map[string]string{
		"SOCKS that closes": "", "SOCKS that rejects": "\x05\xff", "TLS": "\x15\x03\x03\x00\x02\x02\x46",
	} {
		endpoint := serve(t, func(c net.Conn) {
			c.Read(make([]byte, 1))
			c.Write([]byte(reply))
		})
		for _, url := range []string{"http://origin.test/", "https://origin.test/"} {
			r := NewProber(ProberOptions{}).Probe(t.Context(), Target{
				Endpoint: endpoint, Probe: v1alpha1.Probe{URL: url, Timeout: time.Minute},
			})
			if r.Reason != v1alpha1.ReasonBadResponse ||
				!strings.Contains(r.Message, "SOCKS or TLS port, use the scheme socks5 or https") {
				t.Errorf("%s, %s: %+v", name, url, r)
			}
		}
	}
}
