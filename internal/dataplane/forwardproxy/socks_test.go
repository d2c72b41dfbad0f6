package forwardproxy

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"net/netip"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/go-logr/logr/funcr"
)

// scriptedClient is a connection without a socket, of which a fuzz run would need too many. It
// sends fixed input and then ends.
type scriptedClient struct {
	net.Conn
	input    io.Reader
	received bytes.Buffer
}

func (c *scriptedClient) Read(b []byte) (int, error)     { return c.input.Read(b) }
func (c *scriptedClient) Write(b []byte) (int, error)    { return c.received.Write(b) }
func (*scriptedClient) Close() error                     { return nil }
func (*scriptedClient) RemoteAddr() net.Addr             { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)} }
func (*scriptedClient) SetDeadline(time.Time) error      { return nil }
func (*scriptedClient) SetReadDeadline(time.Time) error  { return nil }
func (*scriptedClient) SetWriteDeadline(time.Time) error { return nil }

var socksHostName = regexp.MustCompile(`^[\w.-]{1,254}$`)

// requestedAddress is a second reading of a client's messages, after the version byte. It returns
// the destination of a complete CONNECT from the user u with the password p, and otherwise "".
func requestedAddress(input []byte) string {
	if len(input) == 0 || len(input) <= int(input[0]) || !bytes.Contains(input[1:1+int(input[0])], []byte{2}) {
		return ""
	}

	rest, ok := bytes.CutPrefix(input[1+int(input[0]):], []byte("\x01\x01u\x01p\x05\x01"))
	if !ok || len(rest) < 3 {
		return ""
	}

	kind, rest := rest[1], rest[2:]
	size := map[byte]int{1: 4, 3: 1 + int(rest[0]), 4: 16}[kind]
	if size == 0 || len(rest) < size+2 {
		return ""
	}

	address, port := rest[:size], binary.BigEndian.Uint16(rest[size:])
	host := string(address[1:])
	if ip, _ := netip.AddrFromSlice(address); kind != 3 {
		host = ip.Unmap().String()
	} else if ip, err := netip.ParseAddr(host); !socksHostName.MatchString(host) && (err != nil || ip.Zone() != "") {
		return ""
	}

	if port == 0 {
		return ""
	}
	return net.JoinHostPort(host, strconv.Itoa(int(port)))
}

// FuzzSOCKS checks that the server dials exactly for a valid request with the right password,
// however the input is split.
func FuzzSOCKS(f *testing.F) {
	const login = "\x02\x00\x02" + "\x01\x01u\x01p"
	for _, input := range []string{
		"\x01\x00",
		"\x01\x02\x01\x01u\x01x\x05\x01\x00\x03\x01a\x00\x50",
		login + "\x05\x01\x00\x01\xc0\x00\x02\x01\x01\xbb",
		login + "\x05\x01\x00\x04\x20\x01\x0d\xb8" + strings.Repeat("\x00", 11) + "\x01\x01\xbb",
		login + "\x05\x01\x00\x03\x0cshop.example\x00\x50GET /",
		login + "\x05\x01\x00\x03\x0b2001:db8::1\x00\x50",
		login + "\x05\x01\x00\x03\x04a\r\nb\x00\x50",
		login + "\x05\x01\x00\x03\x03[a]\x00\x50",
		login + "\x05\x01\x00\x03\x0cshop.example\x01",
		login + "\x05\x03\x00\x01\xc0\x00\x02\x01\x00\x50",
	} {
		f.Add([]byte(input), false)
		f.Add([]byte(input), true)
	}

	f.Fuzz(func(t *testing.T, input []byte, byteByByte bool) {
		var dialed string
		s, err := New(Config{
			SOCKS5: true, Authorize: StaticCredentials("u", "p"),
			Dial: func(_ context.Context, _, address string) (net.Conn, error) {
				dialed = address
				return nil, errors.New("this test connects to nothing")
			},
			// The server recovers from a panic and logs it.
			Log: funcr.New(func(_, line string) { t.Error(line) }, funcr.Options{}),
		})
		must(t, err)

		client := &scriptedClient{input: bytes.NewReader(append([]byte{socksVersion}, input...))}
		if byteByByte {
			client.input = iotest.OneByteReader(client.input)
		}
		s.admit(client, nil)
		must(t, s.Shutdown(t.Context()))
		if want := requestedAddress(input); dialed != want {
			t.Errorf("dialed %q, want %q", dialed, want)
		}
		if got := client.received.Bytes(); bytes.HasSuffix(got, socksReply(socksSucceeded)) {
			t.Errorf("the reply %q reports success without a connection", got)
		}
	})
}
