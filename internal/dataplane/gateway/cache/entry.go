package cache

import (
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
)

const (
	// entryOverhead and fieldOverhead cover the structures around the stored bytes.
	entryOverhead, fieldOverhead = 512, 128
	// pieceSize bounds what the front end copies for a client that reads slowly.
	pieceSize = 32 << 10
)

// entry is a stored response. Only readers changes, under the mutex of the store.
type entry struct {
	terms
	principal string
	fields    []message.Field
	content   []byte
	// group is that of the proxy which has fetched the response, and cost is what that has cost.
	group string
	cost  money.Amount
	// readers counts the clients that are being sent the content.
	readers int
}

func (e *entry) size() int {
	size := entryOverhead + cap(e.content)
	for i := range e.fields {
		size += fieldOverhead + len(e.fields[i].Name) + len(e.fields[i].Value)
	}
	for _, name := range e.vary {
		size += fieldOverhead + len(name)
	}
	return size
}

// storedFields copies the site's own fields in their order. It leaves out those about one connection, one try or one moment.
func storedFields(resp *message.Head) (fields []message.Field) {
	for _, f := range resp.Fields {
		isOfTry := strings.HasPrefix(strings.ToLower(f.Name), "x-egress-")
		if f.Kind == message.EndToEnd && !isOfTry && !f.Is("Age") && !f.Is("Content-Length") {
			fields = append(fields, message.Field{Name: strings.Clone(f.Name), Value: strings.Clone(f.Value)})
		}
	}
	return fields
}

// headAt returns the head of a hit, which says so as in RFC 9211.
func (e *entry) headAt(now time.Time) message.Head {
	fields := append(slices.Clip(e.fields),
		message.Field{Name: "Content-Length", Value: strconv.Itoa(len(e.content)), Kind: message.Framing},
		message.Field{Name: "Age", Value: strconv.FormatInt(int64(now.Sub(e.generated)/time.Second), 10)},
		message.Field{Name: "Cache-Status", Value: "egress-gateway; hit"},
	)
	return message.Head{Status: http.StatusOK, Reason: "OK", Fields: fields, Length: int64(len(e.content))}
}

// replayed is the body of a hit.
type replayed struct {
	store *store
	entry *entry
}

// Peek implements message.Body.
func (r *replayed) Peek(int, time.Duration) message.Prefix {
	return message.Prefix{Content: r.entry.content, Complete: true}
}

// Stream implements message.Body.
func (r *replayed) Stream(sink message.Sink) error {
	for piece := range slices.Chunk(r.entry.content, pieceSize) {
		sink.Begin(int64(len(piece)))
		sink.Append(piece)
		if err := sink.Flush(); err != nil {
			return err
		}
	}
	sink.End(nil)
	return sink.Flush()
}

// Close implements message.Body.
func (r *replayed) Close() { r.store.release(r.entry) }
