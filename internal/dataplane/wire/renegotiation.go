package wire

import (
	"encoding/binary"
	"errors"
)

// The length of a TLS record's header, and the types in its first byte.
const (
	recordHeader           = 5
	recordChangeCipherSpec = 20
	recordHandshake        = 22
)

// maxRenegotiations bounds the handshakes that a server can ask for without sending any data.
const maxRenegotiations = 4

var errRenegotiation = errors.New("the server asked for a TLS renegotiation while idle, or for too many")

// renegotiation tracks a TLS 1.2 renegotiation. crypto/tls performs the new handshake within one
// Read and cannot resume it, so the reads of the transport must block from the ClientHello until
// the server's Finished. Only the reading goroutine uses the type.
type renegotiation struct {
	active bool
	// forbidden makes a renegotiation fail. It is set while the reader must not block.
	forbidden bool
	// count is the number of renegotiations since the last data.
	count int
	// unread is how many bytes of the current TLS record have not been read.
	unread int
	// previous is the type of the record before the current record.
	previous byte
	// current is the type of the record that is being read.
	current byte
}

// begin starts a renegotiation unless one is running, or returns an error if none is allowed. It is
// called for each handshake record that the TLS client sends.
func (r *renegotiation) begin() error {
	if r.active {
		return nil
	}
	if r.forbidden || r.count >= maxRenegotiations {
		return errRenegotiation
	}
	*r = renegotiation{active: true, count: r.count + 1}
	return nil
}

// read blocks until it has a part of one record. The record after ChangeCipherSpec is the server's
// Finished, which ends the renegotiation.
func (r *renegotiation) read(from *Conn, p []byte) (int, error) {
	if r.unread == 0 {
		header, err := from.Peek(recordHeader)
		if err != nil {
			return 0, err
		}
		r.previous = r.current
		r.current = header[0]
		r.unread = recordHeader + int(binary.BigEndian.Uint16(header[3:]))
	}

	n, err := from.Read(p[:min(len(p), r.unread)])
	r.unread -= n
	r.active = r.unread > 0 || r.previous != recordChangeCipherSpec
	return n, err
}
