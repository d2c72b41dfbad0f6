package mirrortls

import (
	"crypto/tls"
	"io"
	"net"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
)

// copying keeps what is written.
type copying struct {
	net.Conn
	sent io.Writer
}

func (c *copying) Write(p []byte) (int, error) { return io.MultiWriter(c.sent, c.Conn).Write(p) }

// BenchmarkHandshake includes the site's half, which is the same for each client of one key exchange.
func BenchmarkHandshake(b *testing.B) {
	site := goSite(&tls.Config{})
	b.Run("crypto/tls", func(b *testing.B) {
		for b.Loop() {
			socket, end := dial(b, site)
			must(must(wire.Secure(wire.New(socket), &tls.Config{InsecureSkipVerify: true})).Peek(len(page)))
			end()
		}
	})

	for _, client := range []string{"chromium", "firefox", "go"} {
		b.Run(client, func(b *testing.B) {
			for b.Loop() {
				ID(recorded[client][0])
				if err := get(b, configFor(recorded[client][0]), site); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
