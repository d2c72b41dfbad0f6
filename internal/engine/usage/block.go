package usage

import (
	"bytes"
	"cmp"
	"compress/flate"
	"encoding/binary"
	"errors"
	"io"
	"math"
	"slices"
	"strings"
	"unicode/utf8"
)

// A block encodes the usage series of one hour or day, and is the same in memory and in the store.
// It is the byte blockVersion followed by these values, compressed with DEFLATE:
//
//	the number of series
//	for each series, its principal and its key, each as a length and that many bytes of UTF-8
//	for each of Figures.columns, its value in each series
//
// Every number is an unsigned varint. Similar values are next to each other, so a series takes
// about 30 bytes with its name.
//
// If any series has refusals, a second DEFLATE stream follows with the refusals of each series. If any
// series has used the cache, both that stream and a third stream follow. The third has
// Figures.cacheColumns of each series in turn.
const blockVersion = 1

// maxBlock limits the size in bytes of a block (the encoded usage of one hour or day) after
// decompression. A block with the maximum number of series takes less than a quarter of this size.
const maxBlock = 16 << 20

var errBlock = errors.New("the value is damaged or has another version")

// pack sorts lines and encodes them as a compressed block. It returns nil if there are no lines.
func pack(lines []line) []byte {
	if len(lines) == 0 {
		return nil
	}

	slices.SortFunc(lines, func(a, b line) int {
		return cmp.Or(strings.Compare(a.principal, b.principal), strings.Compare(a.key, b.key))
	})
	out := bytes.NewBuffer([]byte{blockVersion})
	w, _ := flate.NewWriter(out, flate.DefaultCompression) // the level is valid, and a buffer accepts every write

	part := binary.AppendUvarint(nil, uint64(len(lines)))
	for i := range lines {
		part = appendText(part, lines[i].principal)
		part = appendText(part, lines[i].key)
	}

	for column := range columnCount {
		_, _ = w.Write(part)
		_ = w.Flush() // each column gets its own Huffman code
		part = part[:0]
		for i := range lines {
			part = binary.AppendUvarint(part, uint64(*lines[i].columns()[column])) //nolint:gosec // no figure is negative
		}
	}

	_, _ = w.Write(part)
	_ = w.Close()
	hasCacheUse := slices.ContainsFunc(lines, func(l line) bool { return l.hasCacheUse() })
	if hasCacheUse || slices.ContainsFunc(lines, func(l line) bool { return l.Refused > 0 }) {
		w.Reset(out)
		_, _ = w.Write(appendRefusals(part[:0], lines))
		_ = w.Close()
	}

	if hasCacheUse {
		w.Reset(out)
		_, _ = w.Write(appendCacheUse(part[:0], lines))
		_ = w.Close()
	}
	return bytes.Clone(out.Bytes()) // the copy drops the buffer's spare capacity
}

func appendRefusals(to []byte, lines []line) []byte {
	for i := range lines {
		to = binary.AppendUvarint(to, uint64(lines[i].Refused)) //nolint:gosec // no figure is negative
	}
	return to
}

func appendCacheUse(to []byte, lines []line) []byte {
	for i := range lines {
		for _, figure := range lines[i].cacheColumns() {
			to = binary.AppendUvarint(to, uint64(*figure)) //nolint:gosec // no figure is negative
		}
	}
	return to
}

func appendText(to []byte, text string) []byte {
	return append(binary.AppendUvarint(to, uint64(len(text))), text...)
}

// unpacker decodes blocks, and reuses its memory from one block to the next. The zero value is
// ready to use.
type unpacker struct {
	plain   bytes.Buffer
	lines   []line
	numbers []int64
	// rest holds the decompressed bytes that have not been read yet.
	rest []byte
	// failed says that a part of the block could not be decoded.
	failed bool
}

// unpack decodes a block and returns its series, which are valid until the next call. If it returns
// an error, it returns no series.
func (u *unpacker) unpack(block []byte) ([]line, error) {
	if len(block) == 0 || block[0] != blockVersion {
		return nil, errBlock
	}

	streams := bytes.NewReader(block[1:])
	if !u.inflate(streams) {
		return nil, errBlock
	}

	u.failed = false
	count := u.number()
	if count > int64(len(u.rest)/(2+columnCount)) {
		return nil, errBlock
	}

	u.lines = slices.Grow(u.lines[:0], int(count))[:count]
	principal := ""
	for i := range u.lines {
		if next := u.text(); string(next) != principal {
			principal = string(next)
		}
		u.lines[i] = line{principal: principal, key: string(u.text())}
	}

	u.readColumns()
	if len(u.rest) == 0 && streams.Len() > 0 {
		u.readRefusals(streams)
	}
	if len(u.rest) == 0 && streams.Len() > 0 {
		u.readCacheUse(streams)
	}
	if u.failed || len(u.rest) > 0 {
		return nil, errBlock
	}
	return u.lines, nil
}

// inflate decompresses the next DEFLATE stream into u.rest. The decompressor does not read past the
// end of that stream, because streams is an io.ByteReader.
func (u *unpacker) inflate(streams *bytes.Reader) (ok bool) {
	u.plain.Reset()
	n, err := u.plain.ReadFrom(io.LimitReader(flate.NewReader(streams), maxBlock))
	u.rest = u.plain.Bytes()
	return err == nil && n < maxBlock
}

func (u *unpacker) readRefusals(streams *bytes.Reader) {
	if !u.inflate(streams) {
		u.failed = true
		return
	}
	for i := range u.lines {
		u.lines[i].Refused = u.number()
	}
}

func (u *unpacker) readCacheUse(streams *bytes.Reader) {
	if !u.inflate(streams) {
		u.failed = true
		return
	}

	for i := range u.lines {
		for _, to := range u.lines[i].cacheColumns() {
			*to = u.number()
		}
	}
}

func (u *unpacker) readColumns() {
	u.numbers = slices.Grow(u.numbers[:0], columnCount*len(u.lines))
	for range columnCount * len(u.lines) {
		u.numbers = append(u.numbers, u.number())
	}

	for i := range u.lines {
		for column, to := range u.lines[i].columns() {
			*to = u.numbers[column*len(u.lines)+i]
		}
	}
}

func (u *unpacker) number() int64 {
	value, n := binary.Uvarint(u.rest)
	if n <= 0 || value > math.MaxInt64 {
		u.failed = true
		return 0
	}
	u.rest = u.rest[n:]
	return int64(value)
}

func (u *unpacker) text() []byte {
	n := u.number()
	if n > min(maxName, int64(len(u.rest))) || !utf8.Valid(u.rest[:n]) {
		u.failed = true
		return nil
	}
	text := u.rest[:n]
	u.rest = u.rest[n:]
	return text
}

// combine adds up the usage series in lines and in the encoded blocks, and returns the sum as a new
// encoded block. Each of the blocks must be valid or nil.
func combine(lines []line, blocks ...[]byte) []byte {
	var sum sheet
	var u unpacker
	for _, block := range blocks {
		known, _ := u.unpack(block)
		sum.addLines(known)
	}
	sum.addLines(lines)
	return pack(sum.lines())
}
