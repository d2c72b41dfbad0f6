package client

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/pem"
	"errors"
	"net"
)

var errOtherCertificate = errors.New("the proxy presented another certificate than its lease names")

// pinned adds TLS to the connections of dial, and accepts only the given PEM certificate.
func pinned(dial dialFunc, certificate string) dialFunc {
	want, _ := pem.Decode([]byte(certificate))
	config := &tls.Config{
		MinVersion:         tls.VersionTLS12,
		InsecureSkipVerify: true, //nolint:gosec // VerifyConnection accepts only the pinned certificate
		VerifyConnection: func(s tls.ConnectionState) error {
			if want == nil || !bytes.Equal(s.PeerCertificates[0].Raw, want.Bytes) {
				return errOtherCertificate
			}
			return nil
		},
	}

	return func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}

		ctx, cancel := context.WithTimeout(ctx, dialTimeout)
		defer cancel()

		secure := tls.Client(conn, config)
		if err := secure.HandshakeContext(ctx); err != nil {
			_ = conn.Close()
			return nil, err
		}
		return secure, nil
	}
}
