package server

import (
	"bytes"
	"net/http"
	"strconv"
	"sync"
	"time"
)

const (
	// maxLists bounds the concurrent list responses that are longer than maxPiece. One principal
	// may use half of them.
	maxLists = 128
	// listTime is the longest time for writing one list response.
	listTime = 15 * time.Second
	// listPatience is how long a request waits for a free slot when too many long list responses
	// are being written.
	listPatience = 2 * time.Second
	// maxPiece is how many bytes of a list are encoded before they are written. The entry that exceeds
	// maxPiece still fits into pieceBuffer, because the API contract limits a proxy to 13 KB.
	maxPiece    = 18 << 10
	pieceBuffer = 32 << 10
)

var pieces = sync.Pool{New: func() any { return bytes.NewBuffer(make([]byte, 0, pieceBuffer)) }}

// listWriter writes the responses of all routes that return a list, and bounds how many long
// responses are written at a time.
type listWriter struct {
	slots *slotLimiter
	// timeout bounds the writing of one list.
	timeout time.Duration
}

func newListWriter(writeTimeout time.Duration) *listWriter {
	return &listWriter{slots: newSlotLimiter(maxLists), timeout: min(listTime, writeTimeout)}
}

// write responds with a page of a list, {name:[…],"count":count,"continue":next}. The last field is
// left out when next is empty. item returns the view of each entry, and more has further fields as
// JSON. The page is encoded in pieces as the client reads it, so that a client that does not read
// costs little memory.
func (w *listWriter) write(
	x *exchange, r *http.Request, name string, count int, item func(i int) any, next string, more ...string,
) {
	// Setting the deadline fails only if there is no open connection, so the error is ignored.
	_ = http.NewResponseController(x).SetWriteDeadline(time.Now().Add(w.timeout))
	b, _ := pieces.Get().(*bytes.Buffer)
	b.Reset()
	defer func() {
		if b.Cap() <= maxPooled {
			pieces.Put(b)
		}
	}()

	b.WriteString(`{"` + name + `":[`)
	for i := range count {
		if i > 0 {
			b.WriteByte(',')
		}
		encode(b, item(i))
		if b.Len() < maxPiece {
			continue
		}

		if x.status == 0 && r.Method != http.MethodHead {
			leave, ok := w.slots.enter(r.Context(), x.principal.Name, listPatience)
			if !ok {
				x.Header().Set("Retry-After", retryAfter(time.Second))
				x.fail(&apiError{
					http.StatusServiceUnavailable, "overloaded",
					"too many list requests are in progress; retry later",
				})
				return
			}
			defer leave()
		}

		if x.status == 0 {
			x.isJSON()
			x.WriteHeader(http.StatusOK)
		}

		if r.Method == http.MethodHead {
			return
		}

		// A write error means that the client has disconnected, which needs no further handling.
		if _, err := x.Write(b.Bytes()); err != nil {
			return
		}
		b.Reset()
	}

	b.WriteString(`],"count":`)
	b.Write(strconv.AppendInt(b.AvailableBuffer(), int64(count), 10))
	for _, field := range more {
		b.WriteString("," + field)
	}

	if next != "" {
		b.WriteString(`,"continue":"` + next + `"`) // the token needs no JSON escaping
	}
	b.WriteByte('}')
	if x.status == 0 {
		x.encoded(http.StatusOK, b.Bytes())
		return
	}
	_, _ = x.Write(b.Bytes())
}
