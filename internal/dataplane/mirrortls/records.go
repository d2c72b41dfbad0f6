package mirrortls

import (
	"encoding/binary"
	"errors"
	"net"
)

// The length of a TLS record's header, and the types in its first byte.
const (
	recordHeader    = 5
	recordHandshake = 22
	recordData      = 23
)

// maxIdleRecords bounds the records that a site may send between two records with data. It leaves
// room for session tickets and renegotiations. utls accepts key updates without end
// (CVE-2026-56862), though only 16 in a record.
const maxIdleRecords = 64

var errNoProgress = errors.New("the site has sent too many TLS records without data")

// records gives utls at most one record with each read, so that each can be checked before utls
// acts on it. It passes on the errors of the connection as they are, because a read that would
// block is also reported as an error. Only the reading goroutine uses its fields.
type records struct {
	net.Conn
	// flight checks the site's handshake messages. It is nil after the handshake.
	flight *flight
	// current has what was read of the current record's header, and during the handshake also of
	// its content.
	current []byte
	// unread is how many bytes of the current record's content have not been read.
	unread int
	// idle counts the TLS records since the last one with application data.
	idle int
	// broken says that the last read of the connection has failed.
	broken bool
}

// Read implements net.Conn.
func (r *records) Read(p []byte) (int, error) {
	if r.idle > maxIdleRecords {
		return 0, errNoProgress
	}

	inHeader := len(r.current) < recordHeader
	wanted := r.unread
	if inHeader {
		wanted = recordHeader - len(r.current)
	}

	n, err := r.Conn.Read(p[:min(len(p), wanted)])
	r.broken = err != nil
	if inHeader || r.flight != nil {
		r.current = append(r.current, p[:n]...)
	}

	switch {
	case len(r.current) < recordHeader:
		return n, err
	case inHeader:
		r.unread = int(binary.BigEndian.Uint16(r.current[3:]))
	default:
		r.unread -= n
	}

	if r.unread > 0 {
		return n, err
	}
	if refused := r.complete(); refused != nil {
		return 0, refused
	}
	return n, err
}

// complete processes a TLS record that has been read in full, before utls gets its last byte.
// During the handshake it checks the record, and afterwards it only counts it.
func (r *records) complete() error {
	record := r.current
	r.current = r.current[:0]
	if r.flight != nil {
		return r.flight.add(record)
	}
	r.idle++
	return nil
}

// established is called after the TLS handshake. It stops the checking of handshake messages, and
// frees the memory that this needed.
func (r *records) established() {
	r.flight = nil
	r.current = make([]byte, 0, recordHeader)
}
