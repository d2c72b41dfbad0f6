package flakyproxy

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
)

// These values are from RFC 1928.
const (
	socksVersion         = 5
	socksWithPassword    = 2
	socksIPv4            = 1
	socksGeneralFailure  = 1
	socksHostUnreachable = 4
)

// handshake is what a client asks of the proxy.
type handshake struct {
	destination, username string
	socks                 bool
	// plain is the first request to forward, or nil for a tunnel.
	plain *http.Request
}

func readHandshake(in *bufio.Reader, out io.Writer) (handshake, error) {
	first, err := in.Peek(1)
	if err != nil {
		return handshake{}, err
	}
	if first[0] == socksVersion {
		return (&socksExchange{in: in, out: out}).handshake()
	}

	req, err := http.ReadRequest(in)
	if err != nil {
		return handshake{}, err
	}

	h := handshake{destination: req.Host}
	login := http.Request{Header: http.Header{"Authorization": req.Header["Proxy-Authorization"]}}
	h.username, _, _ = login.BasicAuth()
	if req.Method != http.MethodConnect {
		h.plain = req
	}
	return h, nil
}

// reply returns the proxy's response for an HTTP status. The status 0 has no response.
func (h handshake) reply(status int) []byte {
	switch {
	case status == 0:
		return nil
	case h.socks:
		return socksReply(status)
	case status != http.StatusOK:
		return fmt.Appendf(nil, "HTTP/1.1 %d %s\r\nContent-Length: 0\r\nConnection: close\r\n\r\n", status, http.StatusText(status))
	case h.plain != nil:
		return nil
	}
	return []byte("HTTP/1.1 200 Connection established\r\n\r\n")
}

func socksReply(status int) []byte {
	code := byte(socksGeneralFailure)
	switch status {
	case http.StatusOK:
		code = 0
	case http.StatusBadGateway:
		code = socksHostUnreachable
	}
	return []byte{socksVersion, code, 0, socksIPv4, 0, 0, 0, 0, 0, 0}
}

// socksExchange keeps its first error, and reads only zeros after that.
type socksExchange struct {
	in  io.Reader
	out io.Writer
	err error
}

func (s *socksExchange) handshake() (handshake, error) {
	h := handshake{socks: true}
	s.read(1)
	if slices.Contains(s.readField(), socksWithPassword) {
		s.write(socksVersion, socksWithPassword)
		s.read(1)
		h.username = string(s.readField())
		s.readField()
		s.write(1, 0)
	} else {
		s.write(socksVersion, 0)
	}

	var host string
	if s.read(4)[3] == socksIPv4 {
		host = net.IP(s.read(net.IPv4len)).String()
	} else {
		host = string(s.readField())
	}
	port := binary.BigEndian.Uint16(s.read(2))
	h.destination = net.JoinHostPort(host, strconv.Itoa(int(port)))
	return h, s.err
}

func (s *socksExchange) read(n int) []byte {
	data := make([]byte, n)
	if s.err == nil {
		_, s.err = io.ReadFull(s.in, data)
	}
	return data
}

// readField reads one byte that gives a length, and then that number of bytes.
func (s *socksExchange) readField() []byte { return s.read(int(s.read(1)[0])) }

func (s *socksExchange) write(data ...byte) {
	if s.err == nil {
		_, s.err = s.out.Write(data)
	}
}
