// Package http2 speaks HTTP/2 with clients (server.go) and with sites (client.go), in terms of
// package message. Unlike net/http, it keeps the order of fields, and opens a connection to a site
// as a client has opened its own (opening.go).
//
// Both sides are one type, Conn. Its reader (read.go) passes frames to streams, and never waits for
// the socket to take data. The reader and the streams append their frames to a buffer, which a
// second goroutine writes to the socket (write.go). A stream is read as a message.Body (body.go)
// and written as a message.Sink (sink.go), within its windows (window.go). One mutex guards a
// connection and its streams.
//
// A peer cannot make a connection cost unbounded memory or time: limits.go has the bounds.
//
// With the rest of the gateway, mirrored requests follow these rules:
//
//   - The site gets the windows that the client grants. Two client connections never use one
//     connection to a site at the same time, so a slow reader delays only itself.
//   - An upload gets a window of up to 16 MiB, depending on the round trip to its client. If the
//     site refuses a stream without processing it, the gateway sends the request again, unless it
//     has sent more than 2 MiB of the body. It uses Go's handshake if the site demands HTTP/1.1.
//   - Those windows and bodies count against the gateway's memory budget. Without room, the window
//     is 128 KiB, and the client gets the refusal.
//   - If a site has only HTTP/1.1, a browser's subresources use at most six connections through
//     each exit. Control characters in the fields of a response become spaces.
//   - A wrong content-length from an HTTP/2 site is left to the client.
//
// The package is built on x/net's framer. net/http loses the order of fields and writes its own
// settings, by which sites tell clients apart. A relay of frames would keep them, but could not
// retry one stream through another exit. Windows are passed on from the client to the site, so the
// gateway need not buffer a download that its client has paused.
package http2
