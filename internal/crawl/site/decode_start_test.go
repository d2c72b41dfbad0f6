package site

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/andybalholm/brotli"
	"github.com/klauspost/compress/flate"
	"github.com/klauspost/compress/gzip"
)

// The decoders of gzip and Brotli stop early and reuse their state. These tests compare them with
// a new reader of each library that is given the whole body.

var (
	gzipCoding = codings[0]
	// The window is the largest that decodeBrotli leaves unchanged.
	brotliCoding = coding{"brotli", "br", func(w io.Writer) io.WriteCloser {
		return brotli.NewWriterOptions(w, brotli.WriterOptions{Quality: 5, LGWin: 18})
	}}
)

func plainGzip(encoded []byte, limit int) ([]byte, bool) {
	stream := bytes.NewReader(encoded)
	r, err := gzip.NewReader(stream)
	if err != nil {
		return nil, false
	}
	return readPrefix(gzipMembers{r, stream}, limit)
}

func plainBrotli(encoded []byte, limit int) ([]byte, bool) {
	return readPrefix(brotli.NewReader(bytes.NewReader(encoded)), limit)
}

// brotliIsCorrupt reports whether the stream has an error other than ending too early.
func brotliIsCorrupt(encoded []byte) bool {
	_, err := io.Copy(io.Discard, brotli.NewReader(bytes.NewReader(encoded)))
	return err != nil && err != io.ErrUnexpectedEOF
}

// checkSameStart decodes any bytes as both codings.
func checkSameStart(t *testing.T, what string, encoded []byte, limit int) {
	t.Helper()
	if len(encoded) == 0 { // decodeWhole calls no decoder
		return
	}

	got, whole := decodeGzip(encoded, limit)
	want, wantWhole := plainGzip(encoded, limit)
	if !bytes.Equal(got, want) || whole != wantWhole {
		t.Fatalf("%s as gzip, limit %d: got %d bytes and %t, want %d and %t",
			what, limit, len(got), whole, len(want), wantWhole)
	}

	got, whole = decodeBrotli(encoded, limit)
	want, wantWhole = plainBrotli(encoded, limit)
	// At an error, the library drops what it has decoded from its latest input. Smaller steps
	// therefore save more of what precedes the error.
	same := bytes.Equal(got, want) || bytes.HasPrefix(got, want) && brotliIsCorrupt(encoded)
	if !same || whole != wantWhole {
		t.Fatalf("%s as Brotli, limit %d: got %d bytes and %t, want %d and %t",
			what, limit, len(got), whole, len(want), wantWhole)
	}
}

// article returns HTML that compresses to about a quarter, as ordinary pages do.
func article(size int) []byte {
	random := rand.New(rand.NewPCG(3, 4))
	words := make([]string, 2000)
	for i := range words {
		for range 2 + random.IntN(8) {
			words[i] += string(rune('a' + random.IntN(26)))
		}
	}

	frequent := rand.NewZipf(random, 1.2, 2, uint64(len(words)-1))
	var b []byte
	for len(b) < size {
		b = fmt.Appendf(b, `<li class="item"><a href="/item/%d">`, random.IntN(1e6))
		for range 12 {
			b = fmt.Append(b, words[frequent.Uint64()], " ")
		}
		b = append(b, "</a></li>\n"...)
	}
	return b[:size]
}

// gzipWithDistanceTooFar returns an invalid stream, which copies from before its own start.
func gzipWithDistanceTooFar() []byte {
	const headerSize = 10
	content := article(40 << 10)
	b := bytes.NewBuffer(gzipCoding.encode(nil)[:headerSize])
	w, _ := flate.NewWriterDict(b, flate.BestCompression, content[:1<<10])
	w.Write(content)
	w.Close()
	return append(b.Bytes(), "checksum"...)
}

func sampleBodies() map[string][]byte {
	noise := make([]byte, 20<<10)
	rand.NewChaCha8([32]byte{}).Read(noise)

	bodies := map[string][]byte{
		"a distance that is too far": gzipWithDistanceTooFar(),
		"two gzip members":           slices.Concat(gzipCoding.encode(article(999)), gzipCoding.encode(page(40<<10))),
	}
	for name, content := range map[string][]byte{
		"a short page":         article(3 << 10),
		"a page at the limit":  article(signReach),
		"a page just above it": article(signReach + 1),
		"a long page":          article(100 << 10),
		"a repetitive page":    page(100 << 10),
		"one repeated byte":    make([]byte, 1<<20),
		"noise":                noise,
	} {
		bodies[name+" in gzip"] = gzipCoding.encode(content)
		bodies[name+" in Brotli"] = brotliCoding.encode(content)
	}
	return bodies
}

func TestDecode_StoppingEarlyYieldsTheSameStart(t *testing.T) {
	for name, body := range sampleBodies() {
		random := rand.New(rand.NewPCG(5, 6))
		for _, limit := range []int{1, signReach, deflateWindow - 1, deflateWindow, BodyLimit} {
			checkSameStart(t, name, body, limit)
			checkSameStart(t, name+" with a further byte", append(slices.Clip(body), 0), limit)

			for range 10 {
				at := random.IntN(len(body))
				checkSameStart(t, fmt.Sprint(name, " cut at ", at), body[:at], limit)

				corrupt := bytes.Clone(body)
				corrupt[at] ^= 1 << random.IntN(8)
				checkSameStart(t, fmt.Sprint(name, " changed at ", at), corrupt, limit)
			}
		}
	}
}

func FuzzDecodeStart(f *testing.F) {
	for _, body := range sampleBodies() {
		f.Add(body, uint16(signReach))
	}
	f.Fuzz(func(t *testing.T, body []byte, limit uint16) { checkSameStart(t, "the body", body, int(limit)+1) })
}

func BenchmarkDecodeStart(b *testing.B) {
	for _, c := range []coding{gzipCoding, brotliCoding} {
		for _, kib := range []int{8, 100} {
			b.Run(fmt.Sprintf("%s/%dKiB", c.name, kib), func(b *testing.B) {
				response, body := head(200, "Content-Encoding: "+c.header), c.encode(article(kib<<10))
				b.ReportAllocs()
				for b.Loop() {
					decode(response, body, signReach)
				}
			})
		}
	}
}
