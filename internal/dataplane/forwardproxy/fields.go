package forwardproxy

import (
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/http1"
)

// appendRequest appends the head that the hop gets: the client's, without hop-by-hop fields.
func appendRequest(b []byte, h *http1.Head, t target, hop Hop) []byte {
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
		case http1.EndToEnd, http1.Framing:
			b = f.Append(b)
		case http1.Host:
			// The URL decides where a request goes (RFC 9112, section 3.2.2). Another spelling of the same host is kept.
			if f.Value != t.authority && !t.sameAs(f.Value) {
				f.SetValue(t.authority)
			}
			b = f.Append(b)
		case http1.TE:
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
	return append(append(b, hop.Authorization...), "\r\n"...)
}

// appendResponse appends the status line and the end-to-end fields. chunked says whether the client understands chunks.
func appendResponse(b []byte, h *http1.Head, chunked bool) []byte {
	b = strconv.AppendInt(append(b, "HTTP/1.1 "...), int64(h.Status), 10)
	b = append(append(append(b, ' '), h.Reason...), "\r\n"...)
	for i := range h.Fields {
		if f := &h.Fields[i]; f.Kind < http1.HopByHop && (chunked || !f.Is("Transfer-Encoding")) {
			b = f.Append(b)
		}
	}
	if chunked && h.Length == http1.UntilClose {
		b = append(b, "Transfer-Encoding: chunked\r\n"...)
	}
	return b
}

// boundToConnection recognises authentication schemes whose outcome belongs to
// the connection: reusing it for another client would hand over an identity.
func boundToConnection(h *http1.Head) bool {
	return slices.ContainsFunc(h.Fields, func(f http1.Field) bool {
		scheme, _, _ := strings.Cut(f.Value, " ")
		return f.Is("Authorization") && (strings.EqualFold(scheme, "NTLM") || strings.EqualFold(scheme, "Negotiate"))
	})
}

func idempotent(method string) bool {
	return method == http.MethodGet || method == http.MethodHead || method == http.MethodOptions
}

// lastHop applies Max-Forwards to OPTIONS (RFC 9110 §7.6.2): it counts one hop
// and reports whether the proxy is where the request ends.
func lastHop(h *http1.Head) bool {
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
