package main

// FROZEN. This file is the reference that a probe is compared with. It sends the same bytes over
// the same route, as straight-line code that decides, classifies and reports nothing. Figures from
// different times are all relative to it, so do not change it, either to make it faster or to make
// it slower.

import (
	"bufio"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"
)

// referenceProbe opens a tunnel through proxy to host:443, performs a full TLS handshake in it and
// requests /.
func referenceProbe(proxy, host string, roots *x509.CertPool, timeout time.Duration) error {
	deadline := time.Now().Add(timeout)
	dialer := net.Dialer{Deadline: deadline, KeepAlive: -1}
	conn, err := dialer.Dial("tcp", proxy)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	if err := conn.SetDeadline(deadline); err != nil {
		return err
	}

	_, err = io.WriteString(conn, "CONNECT "+host+":443 HTTP/1.1\r\nHost: "+host+":443\r\nUser-Agent: egress-proxies-operator\r\n\r\n")
	if err != nil {
		return err
	}
	tunnel, err := http.ReadResponse(bufio.NewReader(conn), &http.Request{Method: http.MethodConnect}) //nolint:bodyclose // the tunnel
	if err != nil {
		return err
	}
	if tunnel.StatusCode != http.StatusOK {
		return fmt.Errorf("CONNECT: %s", tunnel.Status)
	}

	inner := tls.Client(conn, &tls.Config{
		ServerName: host,
		RootCAs:    roots,
		NextProtos: []string{"http/1.1"},
		MinVersion: tls.VersionTLS12,
	})
	if err := inner.Handshake(); err != nil {
		return err
	}
	_, err = io.WriteString(inner, "GET / HTTP/1.1\r\nHost: "+host+"\r\nUser-Agent: egress-proxies-operator\r\nAccept: */*\r\n"+
		"Accept-Encoding: identity\r\nConnection: close\r\n\r\n")
	if err != nil {
		return err
	}
	answer, err := http.ReadResponse(bufio.NewReader(inner), nil) //nolint:bodyclose // read to its end; the connection is closed
	if err != nil {
		return err
	}
	if answer.StatusCode != http.StatusNoContent {
		return fmt.Errorf("GET: %s", answer.Status)
	}
	_, err = io.Copy(io.Discard, answer.Body)
	return err
}
