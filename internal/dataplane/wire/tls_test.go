package wire

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http/httptest"
	"testing"
)

// halvingConn sends only half of each write once halves is set.
type halvingConn struct {
	net.Conn
	halves bool
}

func (c *halvingConn) Write(p []byte) (int, error) {
	if c.halves {
		p = p[:len(p)/2]
	}
	return c.Conn.Write(p)
}

func TestSecure_AStreamThatEndsInsideARecordIsAnError(t *testing.T) {
	certified := httptest.NewTLSServer(nil)
	defer certified.Close()

	for halves, want := range map[bool]error{false: nil, true: io.ErrUnexpectedEOF} {
		near, far := net.Pipe()
		go func() {
			defer far.Close()
			below := &halvingConn{Conn: far}
			server := tls.Server(below, certified.TLS)
			server.Handshake()
			below.halves = halves
			io.WriteString(server, "a body without a length")
		}()

		conn, err := Secure(New(near), &tls.Config{InsecureSkipVerify: true})
		if err == nil {
			_, err = io.ReadAll(conn)
		}
		if !errors.Is(err, want) {
			t.Errorf("got the error %v, want %v", err, want)
		}
	}
}
