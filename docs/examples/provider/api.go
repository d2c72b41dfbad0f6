package boxes

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider/cloudvm"
)

// The cloud's API:
//
//	GET    /account              the account's name
//	POST   /boxes                201, or 409 name_taken
//	GET    /boxes?name=&after=   a page of boxes
//	DELETE /boxes/{serial}       202, or 404 no_box
//	PUT    /firewalls/{name}     creates or replaces a firewall

type box struct {
	Name     string            `json:"name"`
	Region   string            `json:"region"`
	Labels   map[string]string `json:"labels"`
	UserData string            `json:"userData,omitempty"`
	Firewall string            `json:"firewall,omitempty"`

	// The cloud sets these.
	Serial  string    `json:"serial,omitempty"`
	Status  string    `json:"status,omitempty"`
	IP      string    `json:"ip,omitempty"`
	Created time.Time `json:"created,omitzero"`
}

type page struct {
	Boxes []box  `json:"boxes"`
	Next  string `json:"next"`
}

type apiError struct{ Code, Message string }

func (e *apiError) Error() string { return e.Message }

// call sends one request. API.Do adds the token, the rate limit, the span and the error's class.
func (d *driver) call(ctx context.Context, name, method, path string, in, out any) error {
	return d.api.Do(ctx, cloudvm.Request{Name: name, Write: method != http.MethodGet}, func(ctx context.Context) error {
		var body bytes.Buffer
		if in != nil {
			if err := json.NewEncoder(&body).Encode(in); err != nil {
				return err
			}
		}
		req, err := http.NewRequestWithContext(ctx, method, d.config.Endpoint+path, &body)
		if err != nil {
			return err
		}
		resp, err := d.api.Client.Do(req)
		if err != nil {
			return err
		}
		defer resp.Body.Close() //nolint:errcheck // The body is only read.
		if resp.StatusCode >= http.StatusMultipleChoices {
			failure := &apiError{}
			_ = json.NewDecoder(resp.Body).Decode(failure) // Without a code, the status decides.
			return failure
		}
		if out == nil {
			return nil
		}
		return json.NewDecoder(resp.Body).Decode(out)
	})
}
