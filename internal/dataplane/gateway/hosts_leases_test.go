package gateway_test

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

func TestHosts_ThePrincipalGetsNoLeaseAndNoCredentials(t *testing.T) {
	r := newRig(t)
	r.addProxy("a")
	call := func(method, path string) (status int, body string) {
		req, _ := http.NewRequest(method, "http://"+r.api+path, nil)
		if method == http.MethodPost {
			req.Body = io.NopCloser(strings.NewReader("{}"))
		}
		req.Header.Set("Authorization", "Bearer "+teamToken)
		resp, err := http.DefaultClient.Do(req)
		r.must(err)
		defer resp.Body.Close()
		return resp.StatusCode, text(resp)
	}

	_, granted := call("POST", "/v1/leases")
	_, id, _ := strings.Cut(granted, `"leaseID":"`)
	id, _, _ = strings.Cut(id, `"`)
	r.want("an earlier lease has the password", fmt.Sprint(strings.Contains(granted, "secret")), "true")
	r.limitTeam("shop.test", "")
	r.want("a session", r.startGateway().via("shop.test", ",session=s"), "a")

	for request, want := range map[string]int{
		"POST /v1/leases": 403, "POST /v1/leases/" + id + "/renew": 403,
		"GET /v1/leases/" + id: 200, "GET /v1/sessions/s": 200,
		"GET /v1/leases": 200, "GET /v1/proxies": 200, "GET /v1/proxies/ns/a": 200,
		"GET /v1/holders": 200, "GET /v1/requests": 200,
	} {
		method, path, _ := strings.Cut(request, " ")
		if status, body := call(method, path); status != want || strings.Contains(body, "secret") {
			t.Errorf("%s: %d %s", request, status, body)
		}
	}

	_, err := r.client.Acquire(t.Context(), client.Request{})
	if refused, is := errors.AsType[*client.APIError](err); !is || refused.Code != "forbidden" {
		t.Errorf("the Go client got %v", err)
	}
}

func TestHosts_AQueuedRequestForALeaseGetsNone(t *testing.T) {
	r := newRig(t)
	r.addProxy("a", capped)
	held, err := r.client.Acquire(t.Context(), client.Request{})
	r.must(err)
	team, _ := r.login(teamToken)
	result := make(chan error, 1)
	go func() {
		_, err := team.Acquire(t.Context(), client.Request{Wait: 30 * time.Second})
		result <- err
	}()

	eventually.True(t, "the request waits", func() bool { return r.ledger.Waiting() == 1 })
	administrator := r.client
	r.limitTeam("shop.test", "")
	r.must(held.Release(t.Context()))
	if refused, is := errors.AsType[*client.APIError](<-result); !is || refused.Code != "forbidden" {
		t.Errorf("got %v", refused)
	}
	_, err = administrator.Acquire(t.Context(), client.Request{})
	r.must(err)
}
