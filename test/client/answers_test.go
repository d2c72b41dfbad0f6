package client_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

func newClient(t testing.TB, base string) *client.Client {
	t.Helper()
	c, err := client.New(client.Options{BaseURL: base})
	must(t, err)
	t.Cleanup(func() { _ = c.Close(context.Background()) })
	return c
}

func TestStrangeStatusesAreErrors(t *testing.T) {
	for _, status := range []int{200, 202, 204, 301, 307, 400, 404, 409, 418, 500, 501} {
		base := startServer(t, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Location", "http://192.0.2.1/")
			w.WriteHeader(status)
		})
		c := newClient(t, base)

		if _, err := c.Acquire(t.Context(), client.Request{}); err == nil {
			t.Errorf("%d is taken for a lease", status)
		}
	}
}

func TestRefusalsAreBounded(t *testing.T) {
	for body, want := range map[string]string{
		`{"error":"no_match","message":"x"}`:                                             "considered",
		`{"error":"no_match","considered":-1}`:                                           "considered",
		`{"error":"no_match","considered":1,"freeAt":"soon"}`:                            "freeAt",
		`{"error":"draining","message":"` + strings.Repeat("é", 5000) + `\n\u001b[31m"}`: "draining",
		`{"error":"` + strings.Repeat("x", 100) + `"}`:                                   "409",
		`{"error":"Bad Code\n"}`:                                                         "409",
	} {
		base := startServer(t, func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(http.StatusConflict)
			_, _ = io.WriteString(w, body)
		})
		c := newClient(t, base)

		_, err := c.Acquire(t.Context(), client.Request{})
		if err == nil || !strings.Contains(err.Error(), want) || len(err.Error()) > 400 || strings.ContainsAny(err.Error(), "\n\x1b") {
			t.Errorf("%.60s: error is %q", body, err)
		}
	}
}

// endless is a reader that never ends.
type endless struct{ sent int }

func (e *endless) Read(p []byte) (int, error) {
	e.sent += len(p)
	return copy(p, bytes.Repeat([]byte("x"), len(p))), nil
}

func TestAnEndlessAnswerIsGivenUp(t *testing.T) {
	base := startServer(t, func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.Copy(w, &endless{})
	})
	c := newClient(t, base)

	_, err := c.Proxy(t.Context(), "ns", "a")
	wantIs(t, err, client.ErrBadAnswer)
	if _, err = c.Acquire(t.Context(), client.Request{}); !errors.Is(err, client.ErrBadAnswer) {
		t.Errorf("error is %v", err)
	}
	for _, err := range c.Proxies(t.Context(), client.ListOptions{PageSize: 4}) {
		wantIs(t, err, client.ErrBadAnswer)
	}
}

func TestAListThatGoesOnForEverEnds(t *testing.T) {
	page := `{"proxies":[{"namespace":"ns","name":"a"}],"count":1,"continue":"again"}`
	base := startServer(t, func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, page) })
	c := newClient(t, base)

	var last error
	n := 0
	for _, err := range c.Proxies(t.Context(), client.ListOptions{}) {
		last = err
		n++
	}

	if !errors.Is(last, client.ErrBadAnswer) || !strings.Contains(last.Error(), "proxies[0].name") || n != 2 {
		t.Errorf("%d items, then %v", n, last)
	}
}

func TestProxiesComePageByPage(t *testing.T) {
	r := newRig(t)
	for i := range 25 {
		r.put(fmt.Sprintf("p%02d", i))
	}
	r.put("z", draining)
	c := r.client()

	var names []string
	healthy := true
	for p, err := range c.Proxies(t.Context(), client.ListOptions{
		Namespace: "ns", Selector: map[string]string{"country": "de"}, Healthy: &healthy, PageSize: 10,
	}) {
		must(t, err)
		if p.Auth != nil {
			t.Fatal("credentials in a list")
		}
		names = append(names, p.Name)
	}
	if len(names) != 26 || names[0] != "p00" || r.count("GET", "/v1/proxies") != 3 {
		t.Errorf("%d names %v in %d pages", len(names), names, r.count("GET", "/v1/proxies"))
	}

	for range c.Proxies(t.Context(), client.ListOptions{}) {
		break
	}
	for _, err := range c.Proxies(t.Context(), client.ListOptions{PageSize: 5000}) {
		if err == nil {
			t.Error("a page of 5000 is taken")
		}
	}

	p, err := c.Proxy(t.Context(), "ns", "p07")
	if err != nil || p.Name != "p07" || p.IP != "p07.proxies.test" || p.Port != 3128 {
		t.Errorf("%+v, %v", p, err)
	}
	_, err = c.Proxy(t.Context(), "ns", "nobody")
	wantIs(t, err, client.ErrNotFound)
	if _, err = c.Proxy(t.Context(), "..", "x"); err == nil {
		t.Error(".. is a namespace")
	}
}
