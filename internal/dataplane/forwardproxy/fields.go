package forwardproxy

import (
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/http1"
	"github.com/egress-proxies/egress-proxies-operator/internal/message"
)

// appendRequest appends the head that the hop gets: the client's, without hop-by-hop fields.
func appendRequest(b []byte, h *message.Head, t target, hop Hop) []byte {
	uri := t.path
	if hop.Proxy {
		uri = h.Target
	}
	b = append(append(append(append(b, h.Method...), ' '), uri...), " HTTP/1.1\r\n"...)
	if h.Find("Host") == nil {
		b = append(append(append(b, "Host: "...), t.authority...), "\r\n"...)
	}
	trailers := false
	for i := range h.Fields {
		switch f := &h.Fields[i]; f.Kind {
		case message.EndToEnd, message.Framing:
			b = f.Append(b)
		case message.Host:
			// The URL decides where a request goes (RFC 9112, section 3.2.2). Another spelling of the same host is kept. In a
			// tunnel, the field is only a matter between the client and the site.
			if t.Inside == NoTunnel && f.Value != t.authority && !t.sameAs(f.Value) {
				f.SetValue(t.authority)
			}
			b = f.Append(b)
		case message.Connection:
			// A site that is reached through a tunnel sees this field of every client that sends it.
			if t.Inside != NoTunnel && f.Is("Connection") && strings.EqualFold(f.Value, "keep-alive") {
				b = f.Append(b)
			}
		case message.TE:
			if !trailers && f.Lists("trailers") { // the only option that is not about one connection
				f.SetValue("trailers")
				b, trailers = f.Append(b), true
			}
		default:
		}
	}
	if trailers {
		b = append(b, "Connection: TE\r\n"...)
	}
	if t.upgrades() {
		b = appendUpgrade(b, h)
	}
	return append(append(b, hop.Authorization...), "\r\n"...)
}

// appendUpgrade appends the fields that ask for another protocol or confirm it.
func appendUpgrade(b []byte, h *message.Head) []byte {
	for i := range h.Fields {
		if f := &h.Fields[i]; f.Is("Upgrade") {
			b = f.Append(b)
		}
	}
	return append(b, "Connection: Upgrade\r\n"...)
}

// AppendGet appends a GET for path on the site of d, with the header fields of d.Request for which keep is true.
func AppendGet(b []byte, d Destination, hop Hop, path string, keep func(*message.Field) bool) []byte {
	get := &message.Head{Method: http.MethodGet}
	for _, f := range d.Request.Fields {
		if f.Kind == message.Host || f.Kind == message.Connection || f.Kind == message.EndToEnd && keep(&f) {
			get.Fields = append(get.Fields, f)
		}
	}
	t := target{Destination: d, authority: d.Address, path: path}
	if d.Inside == NoTunnel {
		original, _ := parseTarget(d.Request.Method, d.Request.Target) // it has been checked
		t.authority = original.authority
		get.Target = "http://" + t.authority + path
	}
	t.Request = get
	return appendRequest(b, get, t, hop)
}

// appendResponse appends the status line and the end-to-end fields. chunked says whether the client understands chunks.
func appendResponse(b []byte, h *http1.Head, chunked bool) []byte {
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

// BoundToConnection recognises authentication schemes whose outcome belongs to
// the connection: reusing it for another client would hand over an identity.
func BoundToConnection(h *message.Head) bool {
	return slices.ContainsFunc(h.Fields, func(f message.Field) bool {
		scheme, _, _ := strings.Cut(f.Value, " ")
		return f.Is("Authorization") && (strings.EqualFold(scheme, "NTLM") || strings.EqualFold(scheme, "Negotiate"))
	})
}

// Idempotent reports whether a request with that method may be repeated.
func Idempotent(method string) bool {
	return method == http.MethodGet || method == http.MethodHead || method == http.MethodOptions
}

// lastHop applies Max-Forwards to OPTIONS (RFC 9110 §7.6.2): it counts one hop
// and reports whether the proxy is where the request ends.
func lastHop(h *message.Head) bool {
	if h.Method != http.MethodOptions {
		return false
	}
	f := h.Find("Max-Forwards")
	if f == nil {
		return false
	}
	n, err := strconv.ParseUint(f.Value, 10, 32)
	if err == nil && n > 0 {
		f.SetValue(strconv.FormatUint(n-1, 10))
	}
	return err == nil && n == 0
}
