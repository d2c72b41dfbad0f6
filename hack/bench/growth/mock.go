package main

import (
	"bufio"
	"cmp"
	"context"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
)

const shop, probeHost = "shop.test", "probe.test"

// The responses of the mock.
const (
	served  = "HTTP/1.1 200 OK\r\nContent-Type: text/plain\r\nContent-Length: 4\r\n\r\npage"
	refused = "HTTP/1.1 403 Forbidden\r\nContent-Length: 0\r\n\r\n"
	// pausedForLong asks for a pause that is short enough for the gateway to hold a request with
	// the longest wait, and so long that it does not end during any row.
	pausedForLong = "HTTP/1.1 429 Too Many Requests\r\nRetry-After: 3000\r\nContent-Length: 0\r\n\r\n"
)

// mock acts as every proxy and every site, and opens no connections. The user name of a request is
// the number of its proxy.
type mock struct {
	// respond returns the response of a site. If it is nil, every page is served.
	respond func(host string, proxy int) string
}

// listen serves until ctx ends, and returns the address.
func (m mock) listen(ctx context.Context) (string, error) {
	l, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	context.AfterFunc(ctx, func() { _ = l.Close() })

	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			go m.serve(conn)
		}
	}()
	return l.Addr().String(), nil
}

func (m mock) serve(conn net.Conn) {
	defer func() { _ = conn.Close() }()
	in, user := bufio.NewReaderSize(conn, 512), ""
	for {
		req, err := http.ReadRequest(in)
		if err != nil {
			return
		}

		req.Header.Set("Authorization", req.Header.Get("Proxy-Authorization"))
		name, _, _ := req.BasicAuth()
		user = cmp.Or(name, user) // The requests inside a tunnel have no credentials.
		if _, err := io.WriteString(conn, m.responseTo(req, user)); err != nil {
			return
		}
	}
}

func (m mock) responseTo(req *http.Request, user string) string {
	host, _, _ := strings.Cut(req.Host, ":")
	switch {
	case req.Method == http.MethodConnect:
		return "HTTP/1.1 200 OK\r\n\r\n"
	case host == probeHost, m.respond == nil:
		return served
	}

	proxy, _ := strconv.Atoi(user)
	response := m.respond(host, proxy)
	if req.Method == http.MethodHead {
		return strings.TrimSuffix(response, "page")
	}
	return response
}
