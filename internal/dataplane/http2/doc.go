// Package http2 speaks HTTP/2 with clients (server.go) and with sites (client.go), in terms of package message. Unlike net/http, it keeps
// the order of fields, and opens a connection to a site as a client has opened its own (opening.go).
//
// Both sides are one type, Conn. Its reader (read.go) passes frames to streams, and never waits for the socket to take data. The reader and
// the streams append their frames to a buffer, which a second goroutine writes to the socket (write.go). A stream is read as a
// message.Body (body.go) and written as a message.Sink (sink.go), within its windows (window.go). One mutex guards a connection and its
// streams.
//
// A peer cannot make a connection cost unbounded memory or time: limits.go has the bounds.
package http2
