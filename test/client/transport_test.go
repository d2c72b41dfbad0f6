package client_test

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

func errorsAs[T error](err error, target *T) bool { return errors.As(err, target) }

func TestTransportOptionsAreChecked(t *testing.T) {
	c := newClient(t, "http://api.test")
	for want, o := range map[string]client.TransportOptions{
		"Client":              {},
		"Target":              {Client: c, Lease: client.Request{Target: "a"}},
		"RequestsPerLease":    {Client: c, RequestsPerLease: -1},
		"ConcurrencyPerLease": {Client: c, ConcurrencyPerLease: -1},
		"IdleTimeout":         {Client: c, IdleTimeout: 2 * time.Hour},
		"MaxLeases":           {Client: c, MaxLeases: -1},
		"Prefer":              {Client: c, Lease: client.Request{Prefer: "x"}},
	} {
		if _, err := client.NewTransport(o); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: error is %v", want, err)
		}
	}
}

// closeRecorder is a body that records whether it was closed.
type closeRecorder struct {
	io.Reader
	closed atomic.Bool
}

func (c *closeRecorder) Close() error { c.closed.Store(true); return nil }

func TestARequestThatCannotBeSentHasItsBodyClosed(t *testing.T) {
	w := newWeb(t)
	tr := w.transport(client.TransportOptions{})
	for _, url := range []string{"ftp://shop.example/", "http://bad_host.example/", "http://shop.example/"} {
		body := &closeRecorder{Reader: strings.NewReader("x")}
		_, err := w.send(tr, http.MethodPost, url, body)
		if err == nil || !body.closed.Load() {
			t.Errorf("%s: error is %v, body closed: %t", url, err, body.closed.Load())
		}
	}
}

func TestALeaseForEveryRequest(t *testing.T) {
	w := newWeb(t)
	for i := range 3 {
		w.proxy(fmt.Sprintf("p%d", i), fmt.Sprintf("127.0.0.%d", i+2), unlimited)
	}
	tr := w.transport(client.TransportOptions{RequestsPerLease: 1, Lease: client.Request{Prefer: client.PreferRotation}})

	for range 6 {
		w.get(tr, "http://shop.example/")
	}

	if n := w.count("POST", leasesPath); n != 6 {
		t.Errorf("%d leases", n)
	}
	distinct := map[string]bool{}
	for _, exit := range w.seen() {
		distinct[exit] = true
	}
	if len(distinct) != 3 {
		t.Errorf("exits are %v", distinct)
	}
	w.wantLive(0)
}

// A response holds its lease while its body is open. Closing the body releases the lease.
func TestALeaseLastsAsLongAsItsBodies(t *testing.T) {
	for i, scheme := range append(schemes, schemes...) {
		w := newWeb(t)
		w.proxy("a", "127.0.0.2")
		finish := make(chan struct{})
		w.origin(func(rw http.ResponseWriter, _ *http.Request) {
			if i >= len(schemes) {
				rw.WriteHeader(http.StatusForbidden) // a ban is reported at once, but the body stays readable
			}
			_, _ = io.WriteString(rw, "begin")
			_ = http.NewResponseController(rw).Flush()
			<-finish
			_, _ = io.WriteString(rw, " end")
		})

		tr := w.transport(client.TransportOptions{RequestsPerLease: 1})
		resp, err := w.send(tr, http.MethodGet, scheme+"shop.example/", nil)
		must(t, err)
		tr.CloseIdleConnections()
		if w.ledger.Live() != 1 {
			t.Fatal("released under an open body")
		}

		close(finish)
		text, err := io.ReadAll(resp.Body)
		if err != nil || string(text) != "begin end" {
			t.Errorf("%q, %v", text, err)
		}
		must(t, resp.Body.Close())
		w.wantLive(0)
	}
}

func TestManyRequestsShareFewLeases(t *testing.T) {
	w := newWeb(t, realTime)
	const most = 10
	for i := range 5 {
		w.proxy(fmt.Sprintf("p%d", i), fmt.Sprintf("127.0.0.%d", i+2), unlimited)
	}
	var live atomic.Int32
	w.origin(func(http.ResponseWriter, *http.Request) { live.Store(max(live.Load(), int32(w.ledger.Live()))) })
	tr := w.transport(client.TransportOptions{RequestsPerLease: 3, ConcurrencyPerLease: 2, MaxLeases: most})

	var wg sync.WaitGroup
	for i := range 200 {
		wg.Go(func() {
			resp, err := w.send(tr, http.MethodGet, fmt.Sprintf("%shost%d.example/", schemes[i%2], i%7), nil)
			if err != nil {
				t.Error(err)
				return
			}
			drain(resp.Body)
		})
	}
	wg.Wait()

	if n := live.Load(); n > most || n == 0 {
		t.Errorf("%d leases at one time, the bound is %d", n, most)
	}
	must(t, tr.Close(t.Context()))
	w.wantLive(0)
}

func TestIdleLeasesGiveWay(t *testing.T) {
	w := newWeb(t)
	w.proxy("a", "127.0.0.2")
	tr := w.transport(client.TransportOptions{MaxLeases: 1})

	w.get(tr, "http://one.example/")
	w.get(tr, "http://two.example/")
	w.get(tr, "http://one.example/")
	if n := w.count("POST", leasesPath); n != 3 {
		t.Errorf("%d leases", n)
	}
}

func TestClassifyIsTheCallersChoice(t *testing.T) {
	w := newWeb(t)
	w.proxy("a", "127.0.0.2", unlimited)
	tr := w.transport(client.TransportOptions{Classify: func(resp *http.Response, err error) client.Result {
		if err == nil && resp.Header.Get("X-Captcha") != "" {
			return client.ResultBanned
		}
		return client.ResultNone
	}})

	w.origin(func(rw http.ResponseWriter, _ *http.Request) { rw.WriteHeader(http.StatusForbidden) })
	w.get(tr, "http://shop.example/")

	w.origin(func(rw http.ResponseWriter, _ *http.Request) { rw.Header().Set("X-Captcha", "1") })
	w.get(tr, "http://shop.example/")
	_, err := w.send(tr, http.MethodGet, "http://shop.example/", nil)
	var none *client.NoMatchError
	if !errorsAs(err, &none) || none.InCooldown != 1 {
		t.Errorf("error is %v", err)
	}
}

func TestDefaultClassify(t *testing.T) {
	for status, want := range map[int]client.Result{200: client.ResultOK, 401: client.ResultOK, 404: client.ResultOK, 500: client.ResultOK, 429: client.ResultRateLimited, 403: client.ResultBanned, 407: client.ResultNone} {
		if got := client.DefaultClassify(&http.Response{StatusCode: status, Header: http.Header{}}, nil); got != want {
			t.Errorf("%d is %q, want %q", status, got, want)
		}
	}

	own := &http.Response{StatusCode: 403, Header: http.Header{"Proxy-Status": {"egress-proxy; error=destination_ip_prohibited"}}}
	if got := client.DefaultClassify(own, nil); got != client.ResultNone {
		t.Errorf("the proxy's own refusal is %q", got)
	}
	if got := client.DefaultClassify(nil, io.EOF); got != client.ResultNone {
		t.Errorf("an error is %q", got)
	}
}
