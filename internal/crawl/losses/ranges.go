package losses

import (
	"math"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

const (
	// longestRange bounds the text of a range, which may list many parts.
	longestRange = 128
	// maxPartsOfFile bounds the lost ranges of one URL that a request for other bytes can make up for.
	// Each further one is cleared only by a request for the very same range.
	maxPartsOfFile = 1024
)

// RangeOf returns the Range field of m as Outcome.Range has it.
func RangeOf(m *message.Request) string {
	f := m.Find("Range")
	if f == nil {
		return ""
	}
	return escape(f.Value[:min(len(f.Value), longestRange)])
}

// Part is what a request has asked for and got of the file at its URL. Clients rarely repeat a range
// exactly: they go on where it broke off, choose another length, or fetch the whole file.
type Part struct {
	// text is the Range field, or "" for the whole file.
	text string
	// first and last are the offsets that were asked for. Both are -1 unless that is one range from a
	// known offset.
	first, last int64
	// gotFrom and gotUntil are the offsets of the bytes that the client has got. The second is exclusive.
	gotFrom, gotUntil int64
	// mayBeCut says that the request has failed, but that its client may have the beginning.
	mayBeCut bool
}

func partOf(text string, cause Cause) Part {
	p := Part{text: text, last: math.MaxInt64, mayBeCut: cause == Failed}
	if text == "" {
		return p
	}

	offsets, isBytes := strings.CutPrefix(text, "bytes=")
	from, to, _ := strings.Cut(offsets, "-")
	first, errFirst := strconv.ParseUint(from, 10, 62)
	last, errLast := strconv.ParseUint(to, 10, 62)
	switch {
	case !isBytes, errFirst != nil, errLast != nil && to != "":
		p.first, p.last = -1, -1
	case to == "":
		p.first = int64(first)
	default:
		p.first, p.last = int64(first), int64(last)
	}
	return p
}

// Part returns the part of the file that o is about.
func (o *Outcome) Part() Part {
	p := partOf(o.Range, o.cause())
	switch {
	case o.HasFailed():
	case o.Status == http.StatusOK:
		p.gotUntil = o.Received
	case o.Status == http.StatusPartialContent && p.first >= 0:
		p.gotFrom, p.gotUntil = p.first, p.first+o.Received
	}
	return p
}

// Replaces reports whether the request for p takes the place of the failed request for lost, because it
// repeats or resumes that one, or has got its bytes.
func (p Part) Replaces(lost Part) bool {
	if p.first < 0 || lost.first < 0 {
		return p.text == lost.text
	}
	resumes := lost.mayBeCut && lost.first < p.first && p.first <= lost.last
	return p.first == lost.first || resumes || p.gotFrom <= lost.first && lost.first < p.gotUntil
}

// lostParts has the ranges among the losses, by the key of their request without the range.
type lostParts struct {
	byFile map[uint64][]Part
	count  int
}

func (all *lostParts) add(file uint64, p Part) {
	if p.text != "" && all.count < MaxListed && len(all.byFile[file]) < maxPartsOfFile {
		all.byFile[file] = append(all.byFile[file], p)
		all.count++
	}
}

// clearReplacedParts removes the losses of file that the request for p replaces.
func (l *Ledger) clearReplacedParts(file uint64, p Part) {
	if p.text != "" && p.Replaces(partOf("", l.lost.causeOf(file))) {
		l.lost.remove(file)
	}

	all := &l.parts
	remaining := slices.DeleteFunc(all.byFile[file], func(lost Part) bool {
		isReplaced := p.Replaces(lost)
		if isReplaced {
			l.lost.remove(l.keyOfPart(file, lost.text))
			all.count--
		}
		return isReplaced
	})
	if len(remaining) == 0 {
		delete(all.byFile, file)
	} else {
		all.byFile[file] = remaining
	}
}
