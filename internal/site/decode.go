package site

import (
	"bytes"
	"io"
	"slices"
	"strings"

	"github.com/andybalholm/brotli"
	"github.com/klauspost/compress/flate"
	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zlib"
	"github.com/klauspost/compress/zstd"

	"github.com/egress-proxies/egress-proxies-operator/internal/message"
)

const (
	// maxCodings bounds how often a body is decoded.
	maxCodings = 3
	// zstdWindow holds BodyLimit and one more block of the largest size.
	zstdWindow = 256 << 10
	// zstdLaterWindow is the largest window that a frame after the first may ask for.
	zstdLaterWindow = 2 << 20
)

// decoder returns at most limit bytes, which is at most BodyLimit. If the input is cut or invalid, it returns what it has decoded before that.
type decoder func(encoded []byte, limit int) []byte

// apply treats a panic as invalid input. The bytes are a site's or a vendor's, and control requests and probes decode them on goroutines
// of their own, where a fault in a library would end the process.
func (d decoder) apply(encoded []byte, limit int) (decoded []byte) {
	defer func() {
		if recover() != nil {
			decoded = nil
		}
	}()
	return d(encoded, limit)
}

// decode undoes the content codings of the response, and returns at most limit bytes.
func decode(response *message.Head, body []byte, limit int) []byte {
	decoders := make([]decoder, 0, maxCodings)
	for i := range response.Fields {
		f := &response.Fields[i]
		if !f.Is("Content-Encoding") {
			continue
		}
		for coding := range strings.SplitSeq(f.Value, ",") {
			d := decoderFor(coding)
			if d == nil {
				continue // as browsers do, because sites send values such as "none" and "utf-8"
			}
			if len(decoders) == maxCodings {
				return nil
			}
			decoders = append(decoders, d)
		}
	}
	for _, d := range slices.Backward(decoders) {
		if len(body) > 0 {
			body = d.apply(body, limit)
		}
	}
	return body[:min(len(body), limit)]
}

func decoderFor(coding string) decoder {
	switch strings.ToLower(strings.TrimSpace(coding)) {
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

func readPrefix(r io.Reader, limit int) []byte {
	decoded := make([]byte, limit)
	n, _ := io.ReadFull(r, decoded) // the bytes before an error count
	return decoded[:n]
}

func decodeGzip(encoded []byte, limit int) []byte {
	r, err := gzip.NewReader(bytes.NewReader(encoded))
	if err != nil {
		return nil
	}
	return readPrefix(r, limit)
}

// decodeDeflate also accepts a stream without the zlib wrapper, which some servers send.
func decodeDeflate(encoded []byte, limit int) []byte {
	if r, err := zlib.NewReader(bytes.NewReader(encoded)); err == nil {
		return readPrefix(r, limit)
	}
	return readPrefix(flate.NewReader(bytes.NewReader(encoded)), limit)
}

// decodeBrotli narrows the window that the stream declares, because the decoder fills up to 16 MiB of it before it returns a byte. The
// window's size has no effect on the bytes before it is full.
func decodeBrotli(encoded []byte, limit int) []byte {
	// If the lowest bit is set and the next three are n > 0, the window has 2^(17+n) bytes (RFC 7932, section 9.1).
	const sizeBits, size256KiB = 0b1110, 0b0010
	first := encoded[0]
	if first&1 == 1 && first&sizeBits != 0 {
		first = first&^sizeBits | size256KiB
	}
	return readPrefix(brotli.NewReader(io.MultiReader(bytes.NewReader([]byte{first}), bytes.NewReader(encoded[1:]))), limit)
}

// decodeZstd narrows the window of the first frame, because the decoder allocates all of it. The format allows no decoding of a block
// that is cut, so only whole blocks count.
func decodeZstd(encoded []byte, limit int) []byte {
	var declared zstd.Header
	blocks, err := declared.DecodeAndStrip(encoded)
	if err != nil {
		return nil
	}
	var stream io.Reader = bytes.NewReader(encoded)
	if !declared.Skippable {
		narrowed := zstd.Header{WindowSize: zstdWindow, HasCheckSum: declared.HasCheckSum, DictionaryID: declared.DictionaryID}
		header, err := narrowed.AppendTo(nil)
		if err != nil {
			return nil
		}
		stream = io.MultiReader(bytes.NewReader(header), bytes.NewReader(blocks))
	}
	r, err := zstd.NewReader(stream, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true),
		zstd.WithDecoderMaxWindow(zstdLaterWindow), zstd.WithDecoderMaxMemory(zstdLaterWindow))
	if err != nil {
		return nil
	}
	defer r.Close()
	return readPrefix(r, limit)
}
