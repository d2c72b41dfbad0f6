package cache

import (
	"bytes"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
)

const (
	// entryOverhead estimates the bytes that an entry takes in addition to its stored content.
	entryOverhead = 640
	// fieldOverhead estimates the bytes that a header field takes in addition to its name and
	// value.
	fieldOverhead = 128
	// maxFieldsSize bounds the bytes of an entry's header fields, because each 304 response can add
	// new fields.
	maxFieldsSize = 64 << 10
	// pieceSize is the size of the pieces in which a stored body is sent. It bounds what the front
	// end copies for a client that reads slowly.
	pieceSize = 32 << 10
)

// entry is a stored response. It does not change once it is stored.
type entry struct {
	terms
	principal string
	fields    []message.Field
	body      *body
	// group is the group of the proxy that fetched the response.
	group string
	// cost is the price of fetching the response through its proxy.
	cost money.Amount

	audience   audience
	validator  validator
	conditions conditions
}

// body is the content of an entry, which the entry's updated copies share.
type body struct {
	content []byte
	// readers counts the requests that need the content. It is guarded by the mutex of the store.
	readers int
}

// isSameFile reports whether two responses have the same body and validator.
func (e *entry) isSameFile(other *entry) bool {
	return e.validator == other.validator && bytes.Equal(e.body.content, other.body.content)
}

// isReusable reports whether e can ever save a fetch.
func (e *entry) isReusable() bool { return e.arrivedFresh || e.conditions != noConditions }

func (e *entry) size() int {
	size := entryOverhead + cap(e.body.content) + sizeOf(e.fields)
	for _, name := range e.vary {
		size += fieldOverhead + len(name)
	}
	return size
}

func sizeOf(fields []message.Field) (size int) {
	for i := range fields {
		size += fieldOverhead + len(fields[i].Name) + len(fields[i].Value)
	}
	return size
}

// isPerResponse reports whether a header field applies only to one client, one try or one moment. Such a
// field is never stored.
func isPerResponse(f message.Field) bool {
	name := strings.ToLower(f.Name)
	return strings.HasPrefix(name, "set-cookie") || strings.HasPrefix(name, "x-egress-") || name == "age"
}

// storedFields returns the fields of resp that any client may get.
func storedFields(resp *message.Head) []message.Field {
	return fieldsWhere(resp.Fields, func(f message.Field) bool { return !isPerResponse(f) && !f.Is("Content-Length") })
}

// perResponseFields returns the fields of resp that only its own client may get.
func perResponseFields(resp *message.Head) []message.Field {
	return fieldsWhere(resp.Fields, isPerResponse)
}

// fieldsWhere copies the end-to-end fields that isWanted accepts, in their order. The copies share
// no memory with the response, so they can outlast it.
func fieldsWhere(all []message.Field, isWanted func(message.Field) bool) (fields []message.Field) {
	for _, f := range all {
		if f.Kind == message.EndToEnd && isWanted(f) {
			fields = append(fields, message.Field{Name: strings.Clone(f.Name), Value: strings.Clone(f.Value)})
		}
	}
	return fields
}

// head returns the head of a response with the body of e, and with further fields.
func (e *entry) head(further ...message.Field) message.Head {
	size := len(e.body.content)
	length := []message.Field{{Name: "Content-Length", Value: strconv.Itoa(size), Kind: message.Framing}}
	return message.Head{
		Status: http.StatusOK,
		Reason: "OK",
		Fields: slices.Concat(e.fields, length, further),
		Length: int64(size),
	}
}

// headAt returns the head of a cache hit at the time now, which is served without asking the site.
func (e *entry) headAt(now time.Time) message.Head {
	age := message.Field{Name: "Age", Value: strconv.FormatInt(int64(now.Sub(e.generated)/time.Second), 10)}
	return e.head(age, cacheStatus("hit"))
}

// cacheStatus returns a Cache-Status header field (RFC 9211) with those parameters.
func cacheStatus(parameters string) message.Field {
	return message.Field{Name: "Cache-Status", Value: "egress-gateway; " + parameters}
}

// replayed is the body of a response that is served from the cache.
type replayed struct {
	store *store
	entry *entry
}

// Peek implements message.Body.
func (r *replayed) Peek(int, time.Duration) message.Prefix {
	return message.Prefix{Content: r.entry.body.content, Complete: true}
}

// Stream implements message.Body.
func (r *replayed) Stream(sink message.Sink) error {
	for piece := range slices.Chunk(r.entry.body.content, pieceSize) {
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
