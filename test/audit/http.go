package audit

import (
	"bytes"
	"cmp"
	"io"
	"net"
	"net/http"
	"slices"
)

// Client returns a transport that records the requests which it passes to next. session is empty
// for a client without a session.
func (l *Log) Client(next http.RoundTripper, principal, session string) http.RoundTripper {
	return &client{log: l, next: next, principal: principal, session: session}
}

type client struct {
	log                *Log
	next               http.RoundTripper
	principal, session string
}

// RoundTrip implements http.RoundTripper.
func (c *client) RoundTrip(req *http.Request) (*http.Response, error) {
	number := c.log.Ask(Request{Message: messageOf(req), Principal: c.principal, Session: c.session})
	req = req.Clone(req.Context())
	req.Header.Set(RequestField, number)

	resp, err := c.next.RoundTrip(req)
	if err != nil {
		c.log.Answer(number, 0, "")
		return nil, err
	}

	c.log.Answer(number, resp.StatusCode, resp.Header.Get(VisitField))
	if resp.Header.Get(MovedField) != "" {
		c.log.Told(number)
	}

	resp.Body = &clientsBody{ReadCloser: resp.Body, log: c.log, visit: resp.Header.Get(VisitField)}
	return resp, nil
}

// clientsBody records when its client is done with it.
type clientsBody struct {
	io.ReadCloser
	log   *Log
	visit string
}

// Close implements io.Closer.
func (b *clientsBody) Close() error {
	b.log.BodyEnded(b.visit)
	return b.ReadCloser.Close()
}

// Site returns a handler that records the requests which it passes to next. exitOf returns the
// Visit.Exit of a request. A response counts as a rejection, whatever its status, if a single write
// of its body contains one of the blockPages.
func (l *Log) Site(next http.Handler, exitOf func(*http.Request) string, blockPages ...string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		number := l.Arrive(Visit{Message: messageOf(req), Exit: exitOf(req)})
		w.Header().Set(VisitField, number)
		watched := &statusWriter{ResponseWriter: w, blockPages: blockPages}
		defer func() { l.Leave(number, watched.blocked || isRejection(watched.status)) }()
		next.ServeHTTP(watched, req)
	})
}

// isRejection reports whether a status counts as a rejection. The status 0 means that the request
// got no response.
func isRejection(status int) bool {
	return status >= http.StatusInternalServerError || slices.Contains([]int{0, http.StatusForbidden, http.StatusTooManyRequests}, status)
}

func messageOf(req *http.Request) Message {
	host := cmp.Or(req.Host, req.URL.Host)
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	}
	return Message{Method: req.Method, Host: host, URL: req.URL.RequestURI(), Header: req.Header.Clone()}
}

// statusWriter notes the status of a response.
type statusWriter struct {
	http.ResponseWriter
	status int
	// blockPages are the texts that mark a block page.
	blockPages []string
	// blocked says that the body contains one of the blockPages.
	blocked bool
}

// WriteHeader implements http.ResponseWriter.
func (w *statusWriter) WriteHeader(status int) {
	w.status = status
	w.ResponseWriter.WriteHeader(status)
}

// Write implements http.ResponseWriter.
func (w *statusWriter) Write(content []byte) (int, error) {
	w.status = cmp.Or(w.status, http.StatusOK)
	for _, page := range w.blockPages {
		w.blocked = w.blocked || bytes.Contains(content, []byte(page))
	}
	return w.ResponseWriter.Write(content)
}

// Unwrap is for http.ResponseController.
func (w *statusWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }
