// Package message has HTTP requests and responses whose fields keep their order and letter case,
// which net/http loses. Sites fingerprint requests by both order and case. The package does not
// deal with sockets or framing.
package message

import "slices"

// These are the values of Head.Length for a body whose length is not known in advance. UntilClose
// means that the sender has announced no framing, so the body ends when the connection closes.
const (
	Chunked    = -1
	UntilClose = -2
)

// Head is the start line and the header fields of a request or response.
type Head struct {
	// Method is set only in requests.
	Method string
	// Target is the target in the request line. It is set only in requests.
	Target string
	// Status is the HTTP status code. It is set only in responses.
	Status int
	// Reason is the reason phrase of the status line. It is set only in responses.
	Reason string
	Fields []Field
	// Length is the number of bytes in the body, Chunked or UntilClose. An HTTP/2 site may send a
	// different number of bytes than it has announced.
	Length int64
	// IsWhole says that a body of the length UntilClose has arrived, and is known to be complete.
	IsWhole bool
}

// Find returns the first field with the given name, or nil.
func (h *Head) Find(name string) *Field {
	for i := range h.Fields {
		if h.Fields[i].Is(name) {
			return &h.Fields[i]
		}
	}
	return nil
}

// Clone returns a copy that stays valid when h is reused.
func (h *Head) Clone() Head {
	clone := *h
	clone.Fields = slices.Clone(h.Fields)
	return clone
}

// Interim reports whether h is an interim (1xx) response, after which another response to the same
// request follows.
func (h *Head) Interim() bool { return h.Status < 200 && h.Status != 101 }
