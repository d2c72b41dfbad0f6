package mirrortls

import (
	"bytes"
	"crypto/tls"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
)

// replayed is a site that sends the same whatever it gets.
type replayed struct {
	net.Conn
	in  io.Reader
	out bytes.Buffer
}

func (c *replayed) Read(p []byte) (int, error)  { return c.in.Read(p) }
func (c *replayed) Write(p []byte) (int, error) { return c.out.Write(p) }

// Handshake would hide a panic, so the fuzzers look for it in the error.
func FuzzHello(f *testing.F) {
	for _, hellos := range recorded {
		f.Add(hellos[0])
	}
	f.Fuzz(func(t *testing.T, hello []byte) {
		original := slices.Clone(hello)
		site := &replayed{in: bytes.NewReader(nil)}
		_, _, err := Handshake(site, configFor(hello))
		if err == nil || strings.Contains(err.Error(), "runtime error") ||
			ID(hello) == "" || !bytes.Equal(hello, original) {
			t.Errorf("got %v, or the hello has changed", err)
		}
		if site.out.Len() > 2*len(hello)+maxShares*1300 {
			t.Errorf("%d bytes were sent for a hello of %d", site.out.Len(), len(hello))
		}
	})
}

func FuzzSite(f *testing.F) {
	// Without a session ID, a recorded ServerHello fits every handshake.
	hello := recorded["firefox"][0]
	hello = framed(messageClientHello, hello[4:38], []byte{0}, hello[71:])
	for _, config := range []*tls.Config{
		{},
		{MaxVersion: tls.VersionTLS12},
		{CurvePreferences: []tls.CurveID{tls.CurveP384}},
	} {
		var sent bytes.Buffer
		get(f, configFor(hello), func(c net.Conn) { goSite(config)(&copying{c, &sent}) })
		f.Add(sent.Bytes())
	}

	f.Fuzz(func(t *testing.T, sent []byte) {
		if _, _, err := Handshake(&replayed{in: bytes.NewReader(sent)}, configFor(hello)); err == nil ||
			strings.Contains(err.Error(), "panicked") {
			t.Errorf("got %v", err)
		}
		_ = checkCompressed(sent)
	})
}
