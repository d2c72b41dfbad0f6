package requestbody

import (
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

// arriving is a body that is not in memory yet.
type arriving struct{ message.Buffer }

var content = make([]byte, MaxSize)

// fill buffers the largest bodies until one finds no room, and returns their bytes.
func fill(t *testing.T, s *Store, principal string) (total int) {
	for {
		req := &message.Request{
			Length: message.Chunked, Body: &arriving{message.Buffer{Content: content}},
		}
		held, err := s.Buffer(principal, req)
		if err != nil || req.IsWhole() != (held > 0) {
			t.Fatalf("%d bytes are held, whole: %v, error: %v", held, req.IsWhole(), err)
		}
		if held == 0 {
			return total
		}
		total += held
	}
}

func TestStore_HasATotalOfWhichOnePrincipalCannotTakeAll(t *testing.T) {
	const total = 64 << 20
	s := NewStore(&fair.Quota{Limit: total, Shared: func() bool { return true }}, 0)
	first, second := fill(t, s, "first"), fill(t, s, "second")
	if first < total/2 || second < total/8 || first+second > total {
		t.Errorf("the principals hold %d and %d of %d bytes", first, second, total)
	}

	s.Release("first", first)
	if again := fill(t, s, "second"); again < total/2 {
		t.Errorf("only %d bytes were free again", again)
	}
}
