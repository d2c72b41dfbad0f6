package health

import (
	"io"
	"net"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

func TestProbe_EmptySOCKS5Password(t *testing.T) {
	t.Parallel()
	const login = "\x01\x03key\x00"
	for name, tc := range map[string]struct{ reply, reason, says string }{
		"a server that rejects it":   {"\x01\x01", v1alpha1.ReasonProxyAuthFailed, "empty password"},
		"a server that closes at it": {"", v1alpha1.ReasonProxyAuthFailed, "empty password"},
		"a server that accepts it":   {"\x01\x00\x05\x02", v1alpha1.ReasonProxyRefused, "rejected the connection"},
	} {
		e := serve(t, func(c net.Conn) {
			_, _ = io.ReadFull(c, make([]byte, 4))
			_, _ = io.WriteString(c, "\x05\x02")
			got := make([]byte, len(login))
			if _, _ = io.ReadFull(c, got); string(got) == login && tc.reply != "" {
				_, _ = io.WriteString(c, tc.reply)
				swallow(c)
			}
		})
		e.Scheme = "socks5"

		r := NewProber(ProberOptions{}).Probe(t.Context(), Target{
			Endpoint: e, Credentials: &provider.Credentials{Username: "key"},
			Probe: v1alpha1.Probe{URL: "http://target.test/", Timeout: enough},
		})
		if r.Reason != tc.reason || !strings.Contains(r.Message, tc.says) {
			t.Errorf("%s: got %+v, want %s with %q", name, r, tc.reason, tc.says)
		}
	}
}
