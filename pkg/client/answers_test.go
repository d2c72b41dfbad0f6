package client

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

const goodLease = `{"leaseID":"L","proxy":{"namespace":"ns","name":"a","url":"http://h.test:1"},"expiresAt":"2030-01-02T03:04:05Z","ttlSeconds":60,"epoch":"E"}`

// nonsense maps invalid bodies of a 201 response to the text that the error must contain, usually
// the name of the invalid field.
var nonsense = map[string]string{
	``:                           "not JSON",
	`<html>`:                     "not JSON",
	`[]`:                         "not a JSON object",
	`null`:                       "leaseID",
	`{}`:                         "leaseID",
	goodLease + `{}`:             "not JSON",
	strings.Repeat(`[`, 100_000): "JSON",
	strings.Replace(goodLease, `"L"`, `7`,
		1): "leaseID",
	strings.Replace(goodLease, `"L"`, `"a\nb"`,
		1): "leaseID",
	strings.Replace(goodLease, `"L"`, `"`+strings.Repeat("x", 300)+`"`,
		1): "leaseID",
	strings.Replace(goodLease, `"E"`, `""`, 1): "epoch",
	strings.Replace(goodLease, `60`, `-1`,
		1): "ttlSeconds",
	strings.Replace(goodLease, `60`, `0`,
		1): "ttlSeconds",
	strings.Replace(goodLease, `60`, `1.5`,
		1): "ttlSeconds",
	strings.Replace(goodLease, `60`, `9223372036854775807`,
		1): "ttlSeconds",
	strings.Replace(goodLease, `60`, `99999999999999999999`,
		1): "ttlSeconds",
	strings.Replace(goodLease, `60`, `null`,
		1): "ttlSeconds",
	strings.Replace(goodLease, `2030-01-02T03:04:05Z`, `tomorrow`,
		1): "expiresAt",
	strings.Replace(goodLease, `http://h.test:1`, ``,
		1): "proxy.url",
	strings.Replace(goodLease, `http://h.test:1`, `h.test:1`,
		1): "proxy.url",
	strings.Replace(goodLease, `http://h.test:1`, `http://h.test`,
		1): "proxy.url",
	strings.Replace(goodLease, `http://h.test:1`, `http://u:p@h.test:1`,
		1): "proxy.url",
	strings.Replace(goodLease, `http://h.test:1`, `http://h.test:1/x`,
		1): "proxy.url",
	strings.Replace(goodLease, `http://h.test:1`, `file:///etc/passwd`,
		1): "proxy.url",
	strings.Replace(goodLease, `"name":"a"`, `"name":"a/b"`,
		1): "proxy.name",
	strings.Replace(goodLease, `"name":"a"`, `"name":"a","port":70000`,
		1): "proxy.port",
	strings.Replace(goodLease, `"name":"a"`, `"name":"a","latencyMillis":-1`,
		1): "proxy.latencyMillis",
	strings.Replace(goodLease, `"name":"a"`, `"name":"a","activeLeases":-1`,
		1): "proxy.activeLeases",
	strings.Replace(goodLease, `"name":"a"`, `"name":"a","attributes":{"k":1}`,
		1): "proxy.attributes",
	strings.Replace(goodLease, `"name":"a"`,
		`"name":"a","auth":{"username":"a:b","password":"SENTINEL"}`, 1): "proxy.auth.username",
}

func TestNonsenseNamesTheMember(t *testing.T) {
	for body, member := range nonsense {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodDelete {
				w.WriteHeader(http.StatusNoContent)
				return
			}
			w.WriteHeader(http.StatusCreated)
			_, _ = io.WriteString(w, body)
		}))
		t.Cleanup(server.Close)

		c, err := New(Options{BaseURL: server.URL})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = c.Close(context.Background()) })

		_, err = c.Acquire(t.Context(), Request{})
		shown := body[:min(len(body), 200)]
		if !errors.Is(err, ErrBadAnswer) || !strings.Contains(err.Error(), member) {
			t.Errorf("%s: error is %v, want one that names %s", shown, err, member)
		} else if strings.Contains(err.Error(), "SENTINEL") || len(err.Error()) > 500 {
			t.Errorf("%s: error is %v", shown, err)
		}
	}
}

func FuzzAnswers(f *testing.F) {
	for body := range nonsense {
		f.Add([]byte(body), 201)
		f.Add([]byte(body), 409)
	}

	f.Add([]byte(goodLease), 200)
	f.Add([]byte(`{"error":"no_match","considered":3,"freeAt":"2030-01-02T03:04:05Z"}`), 409)
	f.Fuzz(func(t *testing.T, body []byte, status int) {
		a := &answer{status: status, header: http.Header{"Retry-After": {string(body)}}, body: body}
		if g, err := a.grant(); err == nil {
			if g.id == "" || g.ttl < 0 || g.proxy.proxyURL() == nil {
				t.Errorf("%+v", g)
			}
		} else if !errors.Is(err, ErrBadAnswer) {
			t.Errorf("%v", err)
		}

		if err := a.failure(); err == nil || len(err.Error()) > 1000 {
			t.Errorf("%v", err)
		} else if d := retryAfterOf(err); d < 0 || d > maxRetryAfter {
			t.Errorf("wait of %v", d)
		}
	})
}

func TestRetryAfterIsReadInBothForms(t *testing.T) {
	now := time.Date(2030, 1, 2, 3, 4, 5, 0, time.UTC)
	for value, want := range map[string]time.Duration{
		"": 0, "7": 7 * time.Second, "-1": 0, "x": 0, "99999999999999999999": 0, "4000000000": time.Hour,
		"Wed, 02 Jan 2030 03:04:15 GMT": 10 * time.Second, "Wed, 02 Jan 2030 03:04:00 GMT": 0,
	} {
		if got := parseRetryAfter(http.Header{"Retry-After": {value}}, now); got != want {
			t.Errorf("%q is %v, want %v", value, got, want)
		}
	}
}
