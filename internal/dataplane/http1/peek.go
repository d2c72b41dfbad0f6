package http1

import (
	"bytes"
	"errors"
	"io"
	"os"
	"strconv"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
)

// Peek buffers a body of the given Head.Length until it is complete, limit bytes of content have
// arrived, or the deadline has passed. It consumes nothing, so a Reader still gets all of the body.
// If the connection fails, Peek closes it.
func Peek(c *wire.Conn, length int64, limit int, deadline time.Time) message.Prefix {
	scan := bodyScan{length: length}
	waited := false

	// The buffered bytes are bounded too, because tiny chunks take much more room than their
	// content.
	for scan.advance(c.Buffered()); !scan.Complete && !scan.broken &&
		len(scan.Content) < limit && len(c.Buffered()) < 2*limit; {
		if !waited {
			waited = true
			_ = c.SetReadDeadline(deadline)
		}

		err := c.Fill()
		scan.advance(c.Buffered())
		switch {
		case err == nil:
			continue
		case errors.Is(err, io.EOF) && (length == message.UntilClose || scan.expect == trailerField):
			scan.Complete = true
			scan.Abrupt = length == message.UntilClose && c.EndedAbruptly()
		case errors.Is(err, io.EOF):
			scan.Err = io.ErrUnexpectedEOF
		case !errors.Is(err, os.ErrDeadlineExceeded):
			scan.Err = err
			c.Cut() // the next read would mistake a TCP reset for the end of the body
		}
		break
	}

	if waited {
		_ = c.SetReadDeadline(time.Time{})
	}
	return scan.Prefix
}

// bodyScan extracts the content from the buffered beginning of a body, as more of it arrives. size
// is the number of buffered bytes that it has scanned.
type bodyScan struct {
	message.Prefix
	size   int
	length int64
	// left counts the missing bytes of the current chunk.
	left int64
	// expect says which kind of line comes after the rest of the current chunk: a chunk size, the
	// end of a chunk or a trailer field.
	expect linePurpose
	broken bool
}

type linePurpose uint8

const (
	chunkSize linePurpose = iota
	chunkEnd
	trailerField
)

func (s *bodyScan) advance(data []byte) {
	switch {
	case s.length == message.Chunked:
		s.chunks(data)
		return
	case s.length >= 0 && int64(len(data)) >= s.length:
		data = data[:s.length]
		s.Complete = true
	}

	s.Content = data
	s.size = len(data)
}

func (s *bodyScan) chunks(data []byte) {
	for !s.Complete && !s.broken {
		n := int(min(s.left, int64(len(data)-s.size)))
		s.Content = append(s.Content, data[s.size:s.size+n]...)
		s.size += n
		s.left -= int64(n)
		line, _, found := bytes.Cut(data[s.size:], []byte("\n"))
		if !found {
			s.broken = len(line) >= maxLine
			return
		}
		s.size += len(line) + 1
		s.takeLine(bytes.TrimSuffix(line, []byte("\r")))
	}
}

func (s *bodyScan) takeLine(line []byte) {
	switch s.expect {
	case chunkSize:
		digits, _, _ := bytes.Cut(line, []byte(";"))
		size, err := strconv.ParseUint(string(bytes.TrimRight(digits, " \t")), 16, 62)
		s.broken = err != nil
		s.left = int64(size)
		s.expect = chunkEnd
		if size == 0 {
			s.expect = trailerField
		}
	case chunkEnd:
		s.broken = len(line) > 0
		s.expect = chunkSize
	case trailerField:
		s.Complete = len(line) == 0
	}
}

// Start says whether the first bytes of a stream are those of an HTTP/1 request.
type Start uint8

// These constants are the results of Sniff, which tells from the first bytes of a stream whether
// they are an HTTP/1 request.
const (
	// TooShort means that more bytes are needed.
	TooShort Start = iota
	Request
	OtherProtocol
)

// Sniff says whether the first bytes of a stream are an HTTP/1 request, another protocol, or too
// few to tell.
func Sniff(data []byte) Start {
	method, _, _ := bytes.Cut(data, []byte(" "))
	switch {
	case len(data) == 0:
		return TooShort
	case !isToken(string(method)), !plausibleRequest(data):
		return OtherProtocol
	case bytes.IndexByte(data, '\n') < 0:
		return TooShort
	}
	return Request
}
