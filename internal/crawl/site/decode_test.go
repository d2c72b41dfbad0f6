package site

import (
	"bytes"
	"compress/flate"
	"compress/gzip"
	"compress/zlib"
	"fmt"
	"io"
	"math/rand/v2"
	"runtime"
	"testing"

	"github.com/andybalholm/brotli"
	"github.com/klauspost/compress/zstd"
)

type coding struct {
	name, header string
	writer       func(io.Writer) io.WriteCloser
}

// codings declare the largest windows that their formats allow on the web, or larger ones.
var codings = []coding{
	{"gzip", "GZIP", func(w io.Writer) io.WriteCloser { return gzip.NewWriter(w) }},
	{"zlib", "deflate", func(w io.Writer) io.WriteCloser { return zlib.NewWriter(w) }},
	{"raw deflate", "deflate", func(w io.Writer) io.WriteCloser {
		f, _ := flate.NewWriter(w, 1)
		return f
	}},
	{"brotli", "br", func(w io.Writer) io.WriteCloser {
		return brotli.NewWriterOptions(w, brotli.WriterOptions{Quality: 2, LGWin: 24})
	}},
	{"zstd", "zstd", func(w io.Writer) io.WriteCloser {
		z, _ := zstd.NewWriter(w, zstd.WithWindowSize(16<<20),
			zstd.WithEncoderConcurrency(1), zstd.WithEncoderLevel(zstd.SpeedFastest))
		return z
	}},
}

func (c coding) encode(content []byte) []byte {
	var b bytes.Buffer
	w := c.writer(&b)
	w.Write(content)
	w.Close()
	return b.Bytes()
}

func (c coding) decode(encoded []byte) []byte {
	return decode(head(200, "Content-Encoding: "+c.header), encoded, BodyLimit)
}

func page(size int) []byte {
	random := rand.New(rand.NewPCG(1, 2))
	var b []byte
	for len(b) < size {
		b = fmt.Appendf(b, `<a href="/item/%d">the information about this product</a>`, random.IntN(1e6))
	}
	return b[:size]
}

func TestEveryCodingYieldsTheStartOfTheContent(t *testing.T) {
	for _, c := range codings {
		for _, size := range []int{0, 100, BodyLimit + 1, 600 << 10} {
			content := page(size)
			encoded := c.encode(content)
			original := bytes.Clone(encoded)
			if got := c.decode(encoded); !bytes.Equal(got, content[:min(size, BodyLimit)]) {
				t.Errorf("%s, %d bytes: got %d bytes", c.name, size, len(got))
			}
			if !bytes.Equal(encoded, original) {
				t.Errorf("%s: the input has changed", c.name)
			}
		}
	}
}

func TestWhatWasDecodedBeforeACutCounts(t *testing.T) {
	content := page(20 << 10)
	for _, c := range codings {
		var b bytes.Buffer
		w := c.writer(&b)
		w.Write(content[:10<<10])
		w.(interface{ Flush() error }).Flush()
		flushed := b.Len()
		w.Write(content[10<<10:])
		w.Close()

		for cut := 0; cut < b.Len(); cut += 97 {
			got := c.decode(b.Bytes()[:cut])
			if !bytes.HasPrefix(content, got) || cut >= flushed && len(got) < 10<<10 {
				t.Errorf("%s, cut at %d of %d: got %d bytes", c.name, cut, b.Len(), len(got))
			}
			if c.name != "zstd" && cut > flushed/2 && len(got) == 0 {
				t.Errorf("%s, cut at %d: got nothing of the first block", c.name, cut)
			}
		}
	}
}

func TestABombCostsLittleMemory(t *testing.T) {
	zeros := make([]byte, 8<<20)
	for _, c := range codings {
		bomb := c.encode(zeros)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		got := c.decode(bomb)
		runtime.ReadMemStats(&after)
		if allocated := after.TotalAlloc - before.TotalAlloc; len(got) != BodyLimit || allocated > 2<<20 {
			t.Errorf("%s: got %d bytes and allocated %d", c.name, len(got), allocated)
		}
	}
}

func TestCodingsAreUndoneInReverseOrder(t *testing.T) {
	text := []byte("captcha")
	gz, br := codings[0], codings[3]
	for _, c := range []struct {
		fields     []string
		body, want []byte
	}{
		{[]string{"Content-Encoding: gzip, br"}, br.encode(gz.encode(text)), text},
		{[]string{"Content-Encoding: gzip", "content-encoding: br"}, br.encode(gz.encode(text)), text},
		{[]string{"Content-Encoding: utf-8"}, text, text},
		{[]string{"Content-Encoding: gzip"}, text, nil},
		{[]string{"Content-Encoding: gzip,gzip,gzip,gzip"}, gz.encode(gz.encode(gz.encode(gz.encode(text)))), nil},
		{nil, page(BodyLimit + 1), page(BodyLimit)},
	} {
		if got := decode(head(200, c.fields...), c.body, BodyLimit); !bytes.Equal(got, c.want) {
			t.Errorf("%v: got %.20q", c.fields, got)
		}
	}
}

func FuzzClassify(f *testing.F) {
	for _, c := range codings {
		f.Add("http://shop.example/a?b", c.header, c.encode([]byte("a captcha")))
	}
	s := Site{Spec: &Spec{Rules: []Rule{
		{Match{PathPrefix: "/account"}, OK},
		{Match{BodyContains: "captcha"}, Banned},
	}}}
	f.Fuzz(func(t *testing.T, path, encoding string, body []byte) {
		response := head(200, "Content-Encoding: "+encoding)
		content := decode(response, body, BodyLimit)
		if len(content) > BodyLimit {
			t.Fatalf("decoded %d bytes", len(content))
		}

		got := s.Classify(path, response, func() []byte { return body })
		if got.Rule != "rules[0]" && (got.Result == Banned) != bytes.Contains(content, []byte("captcha")) {
			t.Fatalf("got %v for %q", got, content)
		}
	})
}

func TestDecode_ADecoderThatPanicsYieldsNothing(t *testing.T) {
	faulty := decoder(func(encoded []byte, _ int) ([]byte, bool) { return encoded[len(encoded)+1:], true })
	if got, whole := faulty.apply(make([]byte, 3), BodyLimit); got != nil || whole {
		t.Errorf("got %q", got)
	}
}
