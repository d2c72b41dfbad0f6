package http1

import (
	"strconv"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

// appendRequest appends the head that the hop gets: the client's head, without hop-by-hop fields.
func appendRequest(b []byte, req *message.Request, hop *Hop) []byte {
	uri := req.Path
	if hop.Proxy {
		uri = req.Target
	}

	b = append(append(append(append(b, req.Method...), ' '), uri...), " HTTP/1.1\r\n"...)
	if req.Find("Host") == nil {
		b = append(append(append(b, "Host: "...), req.Authority...), "\r\n"...)
	}

	trailers := false
	for i := range req.Fields {
		switch f := &req.Fields[i]; f.Kind {
		case message.EndToEnd, message.Host, message.Framing:
			b = f.Append(b)
		case message.Connection:
			// Keep "Connection: keep-alive" inside a tunnel, where a site would see that field from
			// every client that sends it.
			if req.Inside != message.NoTunnel && f.Is("Connection") && strings.EqualFold(f.Value, "keep-alive") {
				b = f.Append(b)
			}
		case message.TE:
			if !trailers && f.Lists("trailers") {
				// "trailers" is the only TE option that does not concern just one connection.
				b = append(append(b, f.Name...), ": trailers\r\n"...)
				trailers = true
			}
		default:
		}
	}

	if trailers {
		b = append(b, "Connection: TE\r\n"...)
	}
	if req.Upgrades() {
		b = AppendUpgrade(b, &req.Head)
	}
	return append(append(b, hop.Authorization...), "\r\n"...)
}

// AppendUpgrade appends the fields that ask for another protocol or confirm it.
func AppendUpgrade(b []byte, h *message.Head) []byte {
	for i := range h.Fields {
		if f := &h.Fields[i]; f.Is("Upgrade") {
			b = f.Append(b)
		}
	}
	return append(b, "Connection: Upgrade\r\n"...)
}

// AppendResponse appends the status line and the end-to-end fields, without the empty line. chunked
// says whether the client understands chunks.
func AppendResponse(b []byte, h *message.Head, chunked bool) []byte {
	b = strconv.AppendInt(append(b, "HTTP/1.1 "...), int64(h.Status), 10)
	b = append(append(append(b, ' '), h.Reason...), "\r\n"...)
	for i := range h.Fields {
		if f := &h.Fields[i]; f.Kind < message.HopByHop && (chunked || !f.Is("Transfer-Encoding")) {
			b = f.Append(b)
		}
	}

	if chunked && h.Length == message.UntilClose {
		b = append(b, "Transfer-Encoding: chunked\r\n"...)
	}
	return b
}
