package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"sync"
)

var errWrongBody = errors.New("wrong body")

// letters is the text that every body repeats. Its length is prime, so that a shift by whole
// buffers changes the content.
var letters = sync.OnceValue(func() []byte {
	random := rand.New(rand.NewPCG(0, 0))
	text := make([]byte, 1_000_003)
	for i := range text {
		text[i] = 'a' + byte(random.IntN(26))
	}
	return text
})

// endlessText is a body that repeats letters without end. Its value is the position in letters at
// which it begins.
type endlessText int64

func (t endlessText) ReadAt(data []byte, offset int64) (n int, err error) {
	text := letters()
	for n < len(data) {
		n += copy(data[n:], text[(int64(t)+offset+int64(n))%int64(len(text)):])
	}
	return n, nil
}

// page is a URL of the site.
type page struct {
	number        int
	size          int64
	file, chunked bool
}

// content returns a version of the page. Two versions differ throughout, so a body that is spliced
// from both matches neither.
func (p page) content(version int) *io.SectionReader {
	return io.NewSectionReader(endlessText(p.number*7919+version), 0, p.size)
}

// verify compares a body with the original, and calls progress after each read. It returns
// errWrongBody, or the error from reading the body.
func verify(body io.Reader, original *io.SectionReader, progress func()) error {
	got := make([]byte, 16<<10)
	want := make([]byte, len(got))
	for offset := int64(0); ; {
		n, err := body.Read(got)
		progress()
		available, _ := original.ReadAt(want[:n], offset)
		if !bytes.Equal(got[:n], want[:available]) {
			return fmt.Errorf("%w: it differs within %d bytes after byte %d", errWrongBody, n, offset)
		}

		offset += int64(n)
		switch {
		case err == io.EOF && offset == original.Size():
			return nil
		case err == io.EOF:
			return fmt.Errorf("%w: it ends without an error after %d of %d bytes", errWrongBody, offset, original.Size())
		case err != nil:
			return fmt.Errorf("after %d of %d bytes: %w", offset, original.Size(), err)
		}
	}
}
