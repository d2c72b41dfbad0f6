//go:build linux

package main

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"path/filepath"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
)

// These are the hosts that can be reached through the real proxies. Every other name is unknown.
const (
	liveHost, probeHost = "shop.test", "probe.test"
	// Nothing listens at the address of these.
	firstDeadHost, laterDeadHost = "down-first.test", "down-later.test"

	liveAddress, deadAddress, resolverAddress = "127.87.0.1", "127.87.0.2", "127.87.0.53"
)

// startWeb serves those hosts until the process ends, and returns the file with their CA.
func startWeb(dir string) (caFile string, err error) {
	config, authority, err := harness.ServerConfig(liveHost, probeHost)
	if err != nil {
		return "", err
	}

	plain, plainErr := net.Listen("tcp", liveAddress+":80")
	secure, secureErr := tls.Listen("tcp", liveAddress+":443", config)
	resolver, resolverErr := net.ListenPacket("udp", resolverAddress+":53")
	if err := errors.Join(plainErr, secureErr, resolverErr); err != nil {
		return "", err
	}

	web := &http.Server{ErrorLog: log.New(io.Discard, "", 0), Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/html")
		fmt.Fprint(w, page(r.URL.Path))
	})}
	go func() { _ = web.Serve(plain) }()
	go func() { _ = web.Serve(secure) }()
	go denyNames(resolver)

	caFile = filepath.Join(dir, "web.crt")
	hosts := fmt.Appendln(nil, "127.0.0.1 localhost")
	hosts = fmt.Appendln(hosts, liveAddress, liveHost, probeHost)
	hosts = fmt.Appendln(hosts, deadAddress, firstDeadHost, laterDeadHost)
	return caFile, errors.Join(
		os.WriteFile(caFile, authority, 0o644),
		replaceFile("/etc/hosts", filepath.Join(dir, "web-hosts"), hosts),
		replaceFile("/etc/resolv.conf", filepath.Join(dir, "resolv.conf"), fmt.Appendln(nil, "nameserver", resolverAddress)))
}

// denyNames answers each DNS query with NXDOMAIN. Without a resolver, a proxy would report a
// timeout instead of an unknown name.
func denyNames(conn net.PacketConn) {
	const headerSize, recursiveResponse, noSuchName = 12, 0x81, 0x83
	message := make([]byte, 512)
	for {
		n, from, err := conn.ReadFrom(message)
		if err != nil {
			return
		}
		if n >= headerSize {
			message[2] = recursiveResponse
			message[3] = noSuchName
			_, _ = conn.WriteTo(message[:n], from) // The proxy repeats a query that gets no response.
		}
	}
}
