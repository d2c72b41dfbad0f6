package gcp

import (
	"io"
	"net/http"

	"cloud.google.com/go/auth"
)

// maxTokenError bounds what is read of the error of a token endpoint, in bytes.
const maxTokenError = 64 << 10

// tokenTransport carries the SDK's requests for tokens, and turns their error responses into an
// *auth.Error. The SDK does that itself only for keys and ordinary logins. For impersonation and
// federation, it keeps the status only in the text of its error.
type tokenTransport struct{ next http.RoundTripper }

func (t tokenTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := t.next.RoundTrip(r)
	if err != nil || resp.StatusCode < http.StatusBadRequest {
		return resp, err
	}
	body, _ := io.ReadAll(io.LimitReader(resp.Body, maxTokenError)) // If the body breaks off, the status alone decides.
	_ = resp.Body.Close()
	return nil, &auth.Error{Response: resp, Body: body}
}
