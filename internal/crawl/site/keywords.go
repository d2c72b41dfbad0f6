package site

import (
	"bytes"
	"encoding/binary"
)

const (
	shortestKeyword = 10
	// The search takes a sample of sampleSize bytes every sampleStep bytes, so that at least one
	// sample lies within any occurrence of a keyword.
	sampleSize = 4
	sampleStep = shortestKeyword - sampleSize + 1
	bucketBits = 12
)

// keywords searches for many texts in one pass, whose cost hardly depends on their number.
type keywords struct {
	// used says which hash buckets have candidate keywords. The array is small enough to stay in
	// the CPU's cache.
	used       [1 << bucketBits]bool
	candidates map[uint32][]candidate
}

// candidate is a keyword that contains a given sample of bytes, with the sample's offset in the
// keyword.
type candidate struct {
	keyword []byte
	offset  int
}

func bucketOf(sample uint32) uint32 {
	const goldenRatio = 0x9e3779b1 // Fibonacci hashing
	return sample * goldenRatio >> (32 - bucketBits)
}

// add adds text to the keywords. It panics if text is shorter than shortestKeyword.
func (k *keywords) add(text string) {
	if k.candidates == nil {
		k.candidates = map[uint32][]candidate{}
	}
	keyword := []byte(text)
	for offset := range sampleStep {
		sample := binary.LittleEndian.Uint32(keyword[offset:])
		k.used[bucketOf(sample)] = true
		k.candidates[sample] = append(k.candidates[sample], candidate{keyword, offset})
	}
}

// occurIn reports whether content contains any of the keywords.
func (k *keywords) occurIn(content []byte) bool {
	for at := 0; at+sampleSize <= len(content); at += sampleStep {
		sample := binary.LittleEndian.Uint32(content[at : at+sampleSize])
		if !k.used[bucketOf(sample)] {
			continue
		}

		for _, c := range k.candidates[sample] {
			if at >= c.offset && bytes.HasPrefix(content[at-c.offset:], c.keyword) {
				return true
			}
		}
	}
	return false
}
