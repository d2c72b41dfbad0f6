package health

import (
	"bytes"
	"cmp"
	"io"
	"net/http"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

// Response is what the probe URL has sent.
type Response struct {
	Head message.Head
	// Body holds about the first 64 KiB of the response's body.
	Body message.Prefix
}

// showResponse passes resp to Target.OnResponse unless the proxy itself has generated the response.
// Afterwards the body can be read as before.
func (x *exchange) showResponse(resp *http.Response) {
	if x.target.OnResponse == nil {
		return
	}

	mayBeOwn := resp.StatusCode == http.StatusProxyAuthRequired || isFromProxy(resp.Header)
	if mayBeOwn && !x.tunnelled() {
		return
	}

	body, err := io.ReadAll(resp.Body) // the exchange's boundedReader limits the size
	resp.Body = io.NopCloser(io.MultiReader(bytes.NewReader(body), endedReader{cmp.Or(err, io.EOF)}))
	x.target.OnResponse(&Response{
		Head: headOf(resp, resp.ContentLength),
		Body: message.Prefix{Content: body, Complete: err == nil},
	})
}

// endedReader repeats the error with which a body has ended.
type endedReader struct{ err error }

func (r endedReader) Read([]byte) (int, error) { return 0, r.err }

func headOf(resp *http.Response, length int64) message.Head {
	_, reason, _ := strings.Cut(resp.Status, " ")
	head := message.Head{Status: resp.StatusCode, Reason: reason, Length: length}
	for name, values := range resp.Header {
		for _, value := range values {
			head.Fields = append(head.Fields, message.Field{Name: name, Value: value})
		}
	}
	return head
}
