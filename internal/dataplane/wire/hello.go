package wire

import (
	"crypto/tls"
	"encoding/binary"
)

// maxCopiedHello bounds the result of ClientHello. A browser's ClientHello has about 2 KiB.
const maxCopiedHello = 16 << 10

// ClientHello returns a copy of the first handshake message in TLS records. It returns nil if the
// message is incomplete or too large.
func ClientHello(records []byte) []byte {
	const messageHeader = 4
	var hello []byte
	for len(records) >= recordHeader && records[0] == recordHandshake && len(hello) < maxCopiedHello {
		end := min(recordHeader+int(binary.BigEndian.Uint16(records[3:])), len(records))
		hello = append(hello, records[recordHeader:end]...)
		records = records[end:]
		if len(hello) < messageHeader {
			continue
		}
		if size := messageHeader + int(binary.BigEndian.Uint32(hello)&0xffffff); size <=
			min(len(hello), maxCopiedHello) {
			return hello[:size]
		}
	}
	return nil
}

// ServerName blocks until c has buffered a ClientHello, and returns its server name, which is "" if
// it has none. With Encrypted Client Hello, it returns the outer name. It consumes nothing and
// sends nothing, so another goroutine may write meanwhile.
func ServerName(c *Conn) (name string, err error) {
	read := false
	t := &transport{Conn: c.Conn, below: c, peeking: true, declined: true}
	_, err = t.handshake(tls.Server(t, &tls.Config{
		MinVersion: tls.VersionTLS12,
		GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			name = hello.ServerName
			read = true
			return nil, ErrDeclined
		},
	}))
	if !read {
		return "", err
	}
	return name, nil
}
