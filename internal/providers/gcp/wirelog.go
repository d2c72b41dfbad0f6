package gcp

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"time"

	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider/calllog"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/message"
)

const (
	// wireLevel is the verbosity at which requests are logged one by one.
	wireLevel = 5
	// maxPayload is the size in bytes of the largest body that is logged.
	maxPayload = 16 << 10
	withheld   = "withheld"
)

// wireLog is an http.RoundTripper that logs requests and responses at V(5). It runs before the
// access token is added. It logs the length of each body and, if payloads is set, the content
// without the instance metadata, which contains cloud-init.
type wireLog struct {
	next     http.RoundTripper
	payloads bool
}

// RoundTrip sends the request and, if V(5) is enabled, logs it and its response.
func (w *wireLog) RoundTrip(r *http.Request) (*http.Response, error) {
	if !logf.FromContext(r.Context()).V(wireLevel).Enabled() {
		return w.next.RoundTrip(r)
	}

	log := calllog.Logger(r.Context()).V(wireLevel).WithValues("method", r.Method, "path", r.URL.Path)
	asked := []any{"query", r.URL.RawQuery, "bytes", r.ContentLength}
	if w.payloads && r.GetBody != nil {
		if body, err := r.GetBody(); err == nil {
			data, _ := io.ReadAll(io.LimitReader(body, maxPayload+2*maxMetadataValue))
			asked = append(asked, "body", shown(data))
		}
	}

	log.Info("request", asked...)
	began := time.Now()
	resp, err := w.next.RoundTrip(r)
	if err != nil {
		log.Info("no response", "took", time.Since(began).String())
		return nil, err
	}

	answered := []any{"status", resp.StatusCode, "bytes", resp.ContentLength, "took", time.Since(began).String()}
	if w.payloads {
		head, err := io.ReadAll(io.LimitReader(resp.Body, maxPayload))
		resp.Body = &rejoined{Reader: io.MultiReader(bytes.NewReader(head), failing{err}, resp.Body), Closer: resp.Body}
		answered = append(answered, "body", shown(head))
	}
	log.Info("answer", answered...)
	return resp, nil
}

// shown returns a body for the log, as JSON with the metadata redacted. A body that is too large or
// is not valid JSON is withheld entirely, because it cannot be checked for metadata.
func shown(body []byte) any {
	if len(body) == 0 {
		return nil
	}

	var v any
	if json.Unmarshal(body, &v) != nil {
		return withheld
	}

	v = hideMetadata(v)
	if out, err := json.Marshal(v); err != nil || len(out) > maxPayload {
		return withheld
	}
	return v
}

// hideMetadata redacts instance metadata in decoded JSON, including metadata that an error message
// quotes.
func hideMetadata(v any) any {
	switch v := v.(type) {
	case map[string]any:
		for key, value := range v {
			if key == "metadata" || key == "fingerprint" {
				v[key] = withheld
				continue
			}
			v[key] = hideMetadata(value)
		}
	case []any:
		for i, value := range v {
			v[i] = hideMetadata(value)
		}
	case string:
		// A response may echo the request, including the access token in its headers.
		return message.Discreet(withoutMetadata(v))
	}
	return v
}

// rejoined is a response body that replays the bytes that were read for the log, followed by the
// unread remainder.
type rejoined struct {
	io.Reader
	io.Closer
}

// failing is a reader that replays the error, if any, that occurred while the start of the body was
// read for the log.
type failing struct{ err error }

func (f failing) Read([]byte) (int, error) {
	if f.err != nil {
		return 0, f.err
	}
	return 0, io.EOF
}

// CloseIdleConnections is called by http.Client.
func (w *wireLog) CloseIdleConnections() {
	if c, ok := w.next.(interface{ CloseIdleConnections() }); ok {
		c.CloseIdleConnections()
	}
}
