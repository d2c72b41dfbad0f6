package baseimage

import (
	"crypto/sha256"
	"encoding/hex"
	"hash"
	"io"
	"sync/atomic"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// source is the reader that streams an image from the HTTP response to the pool and hashes it. It
// returns exactly Content-Length bytes, or fails. One goroutine reads from it, and other goroutines
// may query its progress.
type source struct {
	body   io.Reader
	length int64 // the response's Content-Length, > 0
	watch  *watch

	hash     hash.Hash
	received atomic.Int64
	head     []byte   // bytes that peek has received and Read has not returned yet
	err      *Failure // the error from reading the response, kept because the upload's own error may hide it
}

// maxEmpty is how many consecutive reads of the response body may return no bytes and no error.
const maxEmpty = 100

func newSource(body io.Reader, length int64, w *watch) *source {
	return &source{body: body, length: length, watch: w, hash: sha256.New()}
}

// peek returns the first size bytes of the image, or the whole image if it is shorter. Read returns
// the same bytes again later. peek must be called before Read.
func (s *source) peek(size int64) ([]byte, error) {
	head := make([]byte, min(size, s.length))
	if _, err := io.ReadFull(s, head); err != nil {
		return nil, err
	}
	s.head = head
	return head, nil
}

// Read blocks until it can return at least one byte or an error.
func (s *source) Read(p []byte) (int, error) {
	left := s.length - s.received.Load()
	switch {
	case s.err != nil:
		return 0, s.err
	case len(p) == 0:
		return 0, nil
	case len(s.head) > 0:
		n := copy(p, s.head)
		s.head = s.head[n:]
		s.handed()
		return n, nil
	case left == 0:
		return 0, io.EOF
	}

	n, err := s.receive(p[:min(int64(len(p)), left)])
	if err != nil && int64(n) < left {
		s.err = fail(provider.ErrTransient, "%s", explain(err))
		return n, s.err
	}
	s.handed()
	return n, nil
}

func (s *source) receive(p []byte) (n int, err error) {
	s.watch.enter(receiving)
	for range maxEmpty { // a reader may return 0 bytes without an error, which is not progress
		if n, err = s.body.Read(p); n > 0 || err != nil {
			break
		}
	}

	if n == 0 && err == nil {
		err = io.ErrNoProgress
	}
	s.hash.Write(p[:n])
	s.received.Add(int64(n))
	if err == io.EOF {
		err = io.ErrUnexpectedEOF
	}
	return n, err
}

// handed tells the watchdog that the download now waits for the host, either to accept more data
// or, after the last byte, to flush it.
func (s *source) handed() {
	if s.received.Load() == s.length && len(s.head) == 0 {
		s.watch.enter(flushing)
	} else {
		s.watch.enter(sending)
	}
}

// verify checks that all bytes were received and uploaded, that the server sent no extra bytes, and
// that the checksum matches. Like Read, it may block on the server.
func (s *source) verify(sum string) *Failure {
	if s.err != nil {
		return s.err
	}
	if s.received.Load() != s.length || len(s.head) > 0 {
		return fail(provider.ErrTransient, "the pool accepted only part of the file")
	}

	s.watch.enter(receiving)
	if n, _ := io.ReadFull(s.body, make([]byte, 1)); n > 0 {
		return refuse("the server sends more than it announced")
	}
	if got := hex.EncodeToString(s.hash.Sum(nil)); got != sum {
		return refuse("its checksum is %s, not %s", got, sum)
	}
	return nil
}

// percent returns the share of the file that has been received, rounded down to a multiple of 10.
// It returns 0 for a nil source.
func (s *source) percent() int {
	if s == nil {
		return 0
	}
	return int(s.received.Load() * 10 / s.length * 10)
}

func (s *source) bytes() int64 {
	if s == nil {
		return 0
	}
	return s.received.Load()
}
