package client

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestATooLargeResponseNamesItsLimit(t *testing.T) {
	for override, limit := range map[int]int{0: maxAnswerBytes, maxRequestsBytes: maxRequestsBytes} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			_, _ = w.Write(make([]byte, limit+1))
		}))
		t.Cleanup(server.Close)

		c, err := New(Options{BaseURL: server.URL})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = c.Close(context.Background()) })

		_, err = c.try(t.Context(), call{method: http.MethodGet, path: "/", maxBytes: override})
		want := fmt.Sprintf("invalid response: it is larger than %d bytes", limit)
		if !errors.Is(err, ErrBadAnswer) || !errors.Is(err, errAnswerTooLarge) || err.Error() != want {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}
