package wire

import (
	"errors"
	"io"
	"math"
)

// All makes Copy continue until the end of the stream.
const All = math.MaxInt64

// bulkRead is the size of a read that suggests a bulk transfer, so that the rest is worth splicing.
const bulkRead = BufferSize / 2

// WriteError says that a copy failed at its destination.
type WriteError struct{ Err error }

func (e *WriteError) Error() string { return e.Err.Error() }
func (e *WriteError) Unwrap() error { return e.Err }

// Meter counts the bytes of a transfer. Moved is called before the bytes are written, so that the
// meter learns of data before it learns of the reply to that data. During a long write, Moved can
// also be called with 0 to report progress. It must not block.
type Meter interface{ Moved(n int) }

// Copy writes the next n bytes of src to dst. It returns a *WriteError if dst fails, and
// io.ErrUnexpectedEOF if src ends early.
func Copy(dst, src *Conn, n int64, m Meter) error {
	all := n == All
	for last := 0; n > 0; n -= int64(last) {
		var err error
		spliced := false
		if last >= bulkRead && src.buf == nil && src.raw != nil && dst.raw != nil {
			last, spliced, err = splice(dst, src, n, m)
		}
		if !spliced {
			last, err = copyOnce(dst, src, n, m)
		}

		switch {
		case err == nil:
		case !errors.Is(err, io.EOF):
			return err
		case all:
			return nil
		default:
			return io.ErrUnexpectedEOF
		}
	}
	return nil
}

func copyOnce(dst, src *Conn, limit int64, m Meter) (int, error) {
	if src.buf == nil {
		if err := src.Fill(); err != nil {
			return 0, err
		}
	}

	data := src.Buffered()
	data = data[:min(int64(len(data)), limit)]
	m.Moved(len(data))
	n, err := dst.Write(data)
	src.Discard(n)
	if err != nil {
		return n, &WriteError{err}
	}
	return n, nil
}

// IsWriteError reports whether err is or wraps a *WriteError.
func IsWriteError(err error) bool {
	_, is := errors.AsType[*WriteError](err)
	return is
}
