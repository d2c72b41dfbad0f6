package pushback_test

import (
	"cmp"
	"context"
	"io"
	"net/http"
	"sync"
	"time"
)

// inMemory calls a handler without a socket.
//
// It passes a response on in the pieces that the handler flushes, as a server does. With an io.Pipe,
// each Write and Read would switch goroutines. Their number depends on the buffers that the JSON
// library has pooled, so a crawl would depend on earlier crawls and on the garbage collector.
type inMemory struct {
	handler http.Handler
	running *sync.WaitGroup
}

func (m inMemory) RoundTrip(req *http.Request) (*http.Response, error) {
	open, closeBody := context.WithCancel(req.Context())
	pieces := make(chan []byte)
	response := &http.Response{Header: http.Header{}, Body: &responseBody{open: open, close: closeBody, pieces: pieces}}
	w := &responseWriter{open: open, response: response, head: make(chan struct{}), pieces: pieces}

	received := req.Clone(req.Context())
	received.RemoteAddr = "192.0.2.1:1"
	received.Body = cmp.Or[io.ReadCloser](req.Body, http.NoBody)
	m.running.Go(func() {
		m.handler.ServeHTTP(w, received)
		if w.FlushError() == nil {
			close(pieces)
		}
	})

	<-w.head
	if err := req.Context().Err(); err != nil {
		closeBody()
		return nil, err
	}
	return response, nil
}

// responseWriter streams a response for as long as open lasts. It closes head once the status is known.
type responseWriter struct {
	open      context.Context
	response  *http.Response
	head      chan struct{}
	unflushed []byte
	pieces    chan<- []byte
}

func (w *responseWriter) Header() http.Header              { return w.response.Header }
func (w *responseWriter) SetReadDeadline(time.Time) error  { return nil }
func (w *responseWriter) SetWriteDeadline(time.Time) error { return nil }

func (w *responseWriter) WriteHeader(code int) {
	if w.response.StatusCode == 0 {
		w.response.StatusCode = code
		close(w.head)
	}
}

func (w *responseWriter) Write(p []byte) (int, error) {
	w.unflushed = append(w.unflushed, p...)
	return len(p), nil
}

// FlushError blocks until the client has taken what was written. http.ResponseController calls it.
func (w *responseWriter) FlushError() error {
	w.WriteHeader(http.StatusOK)
	if len(w.unflushed) == 0 {
		return nil
	}

	select {
	case w.pieces <- w.unflushed:
		w.unflushed = nil
		return nil
	case <-w.open.Done():
		return w.open.Err()
	}
}

// responseBody is the client's end of a responseWriter.
type responseBody struct {
	open   context.Context
	close  context.CancelFunc
	pieces <-chan []byte
	unread []byte
}

func (b *responseBody) Read(p []byte) (int, error) {
	if len(b.unread) == 0 {
		select {
		case b.unread = <-b.pieces:
		case <-b.open.Done():
			return 0, b.open.Err()
		}
	}
	if len(b.unread) == 0 { // the handler has returned
		return 0, io.EOF
	}

	n := copy(p, b.unread)
	b.unread = b.unread[n:]
	return n, nil
}

func (b *responseBody) Close() error {
	b.close()
	return nil
}
