package site

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"math/bits"
	"slices"
	"strings"
	"sync"

	"github.com/andybalholm/brotli"
	"github.com/klauspost/compress/flate"
	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zlib"
	"github.com/klauspost/compress/zstd"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

const (
	// maxCodings is the largest number of nested content codings that are decoded.
	maxCodings = 3
	// zstdBlock is the size of the largest block in a zstd stream.
	zstdBlock = 128 << 10
	// zstdLaterWindow is the largest window that a zstd frame after the first may ask for, unless
	// the limit on the decoded size needs a larger window.
	zstdLaterWindow = 2 << 20
	// deflateWindow is the size of the window of a deflate stream, which gzip contains.
	deflateWindow = 32 << 10
	// brotliStep is how many bytes the Brotli decoder gets at a time. It decodes all the input that
	// it has before it returns a byte.
	brotliStep = 512
)

// opaqueCodings are valid content codings that this package cannot decode. Most of them need a
// dictionary that only the client has.
var opaqueCodings = []string{"dcb", "dcz", "sdch", "compress", "x-compress", "aes128gcm"}

// windowBits returns the base-2 logarithm of a decompression window that holds limit bytes and one
// more zstd block.
func windowBits(limit int) int { return bits.Len(uint(limit + zstdBlock)) }

// decoder decompresses at most limit bytes, and reports whether that is the whole content. If the
// input is truncated or invalid, it returns what it has decoded up to that point.
type decoder func(encoded []byte, limit int) ([]byte, bool)

// apply runs the decoder, and treats a panic as invalid input. The bytes come from a site or a
// vendor. The gateway's own control requests and the health probes decode them on separate
// goroutines, where a panic in a library would end the process.
func (d decoder) apply(encoded []byte, limit int) (decoded []byte, whole bool) {
	defer func() {
		if recover() != nil {
			decoded = nil
		}
	}()
	return d(encoded, limit)
}

// decode undoes the content codings of the response, and returns at most limit bytes.
func decode(response *message.Head, body []byte, limit int) []byte {
	content, _ := decodeWhole(response, body, limit)
	return content
}

// decodeWhole is like decode, and also reports whether the result is the complete decoded content
// of body.
func decodeWhole(response *message.Head, body []byte, limit int) (content []byte, whole bool) {
	whole = true
	decoders := make([]decoder, 0, maxCodings)
	for i := range response.Fields {
		f := &response.Fields[i]
		if !f.Is("Content-Encoding") {
			continue
		}

		for coding := range strings.SplitSeq(f.Value, ",") {
			coding = strings.ToLower(strings.TrimSpace(coding))
			d := decoderFor(coding)
			if d == nil {
				whole = whole && !slices.Contains(opaqueCodings, coding)
				// Ignore an unknown coding as browsers do, because sites send values such as "none"
				// and "utf-8".
				continue
			}
			if len(decoders) == maxCodings {
				return nil, false
			}
			decoders = append(decoders, d)
		}
	}

	for _, d := range slices.Backward(decoders) {
		if len(body) > 0 {
			var ended bool
			body, ended = d.apply(body, limit)
			whole = whole && ended
		}
	}
	return body[:min(len(body), limit)], whole && len(body) <= limit
}

func decoderFor(coding string) decoder {
	switch coding {
	case "gzip", "x-gzip":
		return decodeGzip
	case "deflate":
		return decodeDeflate
	case "br":
		return decodeBrotli
	case "zstd":
		return decodeZstd
	}
	return nil
}

func readPrefix(r io.Reader, limit int) ([]byte, bool) {
	decoded := make([]byte, limit)
	// Do not use io.ReadFull, which returns the same error for a short stream and a truncated one.
	for size := 0; size < limit; {
		n, err := r.Read(decoded[size:])
		size += n
		if err != nil {
			return decoded[:size], errors.Is(err, io.EOF)
		}
	}
	return decoded, false
}

// gzipReaders pools gzip readers, so that decoding a small page usually need not allocate a
// decompression window.
var gzipReaders = sync.Pool{New: func() any { return new(gzip.Reader) }}

func decodeGzip(encoded []byte, limit int) ([]byte, bool) {
	r, _ := gzipReaders.Get().(*gzip.Reader)
	defer gzipReaders.Put(r)
	stream := bytes.NewReader(encoded)
	if r.Reset(stream) != nil {
		return nil, false
	}

	// A complete stream ends with the size of its content. A wrong size only costs time.
	size := binary.LittleEndian.Uint32(encoded[len(encoded)-4:])
	if limit < deflateWindow && int64(size) > int64(limit) {
		afterHeader := encoded[len(encoded)-stream.Len():]
		if start, ok := inflateStart(afterHeader, limit); ok {
			return start, false
		}
	}
	return readPrefix(gzipMembers{r, stream}, limit)
}

// gzipMembers reads the members of a gzip stream. Like browsers, it ignores other bytes after a
// member, such as the line break that a script prints last.
type gzipMembers struct {
	member *gzip.Reader
	stream *bytes.Reader
}

func (g gzipMembers) Read(p []byte) (int, error) {
	g.member.Multistream(false)
	n, err := g.member.Read(p)
	if errors.Is(err, io.EOF) && g.member.Reset(g.stream) == nil {
		err = nil
	}
	return n, err
}

// paddingByte occurs in no UTF-8 text.
const paddingByte = 0xff

var (
	padding   = bytes.Repeat([]byte{paddingByte}, deflateWindow)
	inflaters = sync.Pool{New: func() any { return flate.NewReader(bytes.NewReader(nil)) }}
)

// inflateStart decodes the first limit bytes of a deflate stream and no more, where limit is less
// than deflateWindow. The decoder returns nothing until its window is full, so the rest of the
// window is filled with padding beforehand.
//
// It reports false if the content is shorter, or has a paddingByte. An invalid stream may have
// copied that byte from the padding, where an ordinary decoder would have stopped.
func inflateStart(deflated []byte, limit int) ([]byte, bool) {
	r, _ := inflaters.Get().(interface {
		io.Reader
		flate.Resetter
	})
	defer inflaters.Put(r)
	if r.Reset(bytes.NewReader(deflated), padding[limit:]) != nil {
		return nil, false
	}

	start, _ := readPrefix(r, limit)
	return start, len(start) == limit && bytes.IndexByte(start, paddingByte) < 0
}

// decodeDeflate also accepts a stream without the zlib wrapper, which some servers send.
func decodeDeflate(encoded []byte, limit int) ([]byte, bool) {
	if r, err := zlib.NewReader(bytes.NewReader(encoded)); err == nil {
		return readPrefix(r, limit)
	}
	return readPrefix(flate.NewReader(bytes.NewReader(encoded)), limit)
}

// brotliReaders pools Brotli readers, each of which has a window and an input buffer.
var brotliReaders = sync.Pool{New: func() any { return brotli.NewReader(nil) }}

// steppedReader returns at most brotliStep bytes from each Read.
type steppedReader struct{ io.Reader }

func (r steppedReader) Read(p []byte) (int, error) { return r.Reader.Read(p[:min(len(p), brotliStep)]) }

// decodeBrotli decodes a Brotli stream. It reduces the window that the stream declares, because the
// decoder fills up to 16 MiB of the window before it returns a byte. The window's size has no
// effect on the bytes that are decoded before it is full.
func decodeBrotli(encoded []byte, limit int) ([]byte, bool) {
	// If the lowest bit is set and the next three are n > 0, the window has 2^(17+n) bytes (RFC
	// 7932, section 9.1).
	const sizeBits = 0b1110
	needed := byte(windowBits(limit)-17) << 1 //nolint:gosec // it is at most 14
	first := encoded[0]
	if first&1 == 1 && first&sizeBits > needed {
		first = first&^sizeBits | needed
	}

	r, _ := brotliReaders.Get().(*brotli.Reader)
	stream := io.MultiReader(bytes.NewReader([]byte{first}), bytes.NewReader(encoded[1:]))
	if r.Reset(steppedReader{stream}) != nil {
		return nil, false
	}
	decoded, whole := readPrefix(r, limit)
	brotliReaders.Put(r) // It is not deferred, so that a reader that has panicked is not used again.
	return decoded, whole
}

// decodeZstd decodes a zstd stream. It reduces the window of the first frame, because the decoder
// allocates the whole window. The format cannot decode a truncated block, so only whole blocks are
// returned.
func decodeZstd(encoded []byte, limit int) ([]byte, bool) {
	var declared zstd.Header
	blocks, err := declared.DecodeAndStrip(encoded)
	if err != nil {
		return nil, false
	}

	window := uint64(1) << windowBits(limit)
	largest := max(window, zstdLaterWindow)
	var stream io.Reader = bytes.NewReader(encoded)
	if !declared.Skippable {
		narrowed := zstd.Header{
			WindowSize:   window,
			HasCheckSum:  declared.HasCheckSum,
			DictionaryID: declared.DictionaryID,
		}
		header, err := narrowed.AppendTo(nil)
		if err != nil {
			return nil, false
		}
		stream = io.MultiReader(bytes.NewReader(header), bytes.NewReader(blocks))
	}

	r, err := zstd.NewReader(stream, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true),
		zstd.WithDecoderMaxWindow(largest), zstd.WithDecoderMaxMemory(largest))
	if err != nil {
		return nil, false
	}
	defer r.Close()
	return readPrefix(r, limit)
}
