package http2

import (
	"net/http"
	"net/textproto"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

// ForHTTP1 returns the request of an HTTP/2 client as HTTP/1.1 needs it. The names of fields get
// their usual case, cookies are joined, and the length of the body is stated. The Server has
// rejected everything that could be read as another request in HTTP/1.1.
func ForHTTP1(req *message.Request) *message.Request {
	translated := *req
	translated.Fields = make([]message.Field, 0, len(req.Fields)+1)
	var cookies []string
	position := 0
	for _, f := range req.Fields {
		if !strings.HasPrefix(f.Name, "sec-ch-") { // browsers write sec-ch- names in lower case
			f.Name = textproto.CanonicalMIMEHeaderKey(f.Name)
		}
		if f.Name == "Cookie" {
			cookies = append(cookies, f.Value)
			if len(cookies) > 1 {
				continue
			}
			position = len(translated.Fields)
		}
		translated.Fields = append(translated.Fields, f)
	}

	if len(cookies) > 1 {
		translated.Fields[position].Value = strings.Join(cookies, "; ")
	}

	expectsBody := req.Method == http.MethodPost || req.Method == http.MethodPut || req.Method == http.MethodPatch
	switch {
	case req.Length == message.Chunked:
		translated.Fields = append(translated.Fields, message.Field{
			Name:  "Transfer-Encoding",
			Value: "chunked",
			Kind:  message.Framing,
		})
	case expectsBody && req.Find("Content-Length") == nil:
		translated.Fields = append(translated.Fields, message.Field{
			Name:  "Content-Length",
			Value: "0",
			Kind:  message.Framing,
		})
	}
	return &translated
}
