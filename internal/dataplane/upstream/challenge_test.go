package upstream

import (
	"errors"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/proxyspec"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
)

func TestVia_NamesTheSchemesOfAProxyThatDoesNotOfferBasic(t *testing.T) {
	const asks, wrongLogin = "407 zzz\r\nProxy-Authenticate: ", "rejects the login"
	for _, c := range []struct{ username, reply, says string }{
		{"me", asks + "NTLM", "offers only NTLM for its login, but only Basic is supported"},
		{"", asks + "Negotiate\r\nproxy-authenticate: ntlm zzz==", "offers only NTLM and Negotiate for"},
		{"me", asks + `Digest realm="zzz\", Basic ", basic = zzz, zzz, Negotiate`, "offers only Negotiate and Digest for"},
		{"me", "401 zzz\r\nWWW-Authenticate: NTLM", "offers only NTLM for"},
		{"me", asks + "NTLM\r\nProxy-Authenticate: BASIC realm=zzz", wrongLogin},
		{"me", asks + `Negotiate, Basic realm="zzz"`, wrongLogin},
		{"me", asks + "zzz", wrongLogin},
	} {
		l := servers.TCP(t, func(conn net.Conn) {
			io.WriteString(conn, "HTTP/1.1 "+c.reply+"\r\nX-Error: zzz\r\n\r\n")
			io.Copy(io.Discard, conn)
		})
		d := dialerVia(l, proxyspec.Proxy{Scheme: "http", Username: c.username, Password: "zzz"})

		_, err := d.Dial(t.Context(), &proxyspec.Proxy{Scheme: "http", Host: "entry.test", Port: 8080},
			time.Now().Add(time.Minute))
		if !errors.As(err, new(*ViaError)) || !strings.Contains(err.Error(), c.says) || strings.Contains(err.Error(), "zzz") {
			t.Errorf("%q: got %v, want %q and nothing else of the response", c.reply, err, c.says)
		}
	}
}

func FuzzSchemesInsteadOfBasic(f *testing.F) {
	f.Add(`Digest realm="a\", Basic", qop = auth, NTLM abc==`)
	f.Add(`"`)
	f.Fuzz(func(t *testing.T, value string) {
		offering := func(value string) []string {
			return schemesInsteadOfBasic(&message.Head{Fields: []message.Field{{Name: "Proxy-Authenticate", Value: value}}})
		}

		for _, name := range offering(value) {
			if !slices.Contains(otherSchemes, name) {
				t.Errorf("%q is no known scheme", name)
			}
		}
		if got := offering("Basic, " + value); len(got) > 0 {
			t.Errorf("got %v although Basic is offered", got)
		}
		realm := strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(value)
		if got := offering(`Digest realm="` + realm + `", NTLM`); !slices.Equal(got, []string{"NTLM", "Digest"}) {
			t.Errorf("the realm has changed the schemes to %v", got)
		}
	})
}
