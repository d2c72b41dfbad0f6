package gateway_test

import (
	"crypto/tls"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/diagnosis"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// serveOnlyHTTP2 replaces the site with one that speaks HTTP/2 whatever the handshake says. If
// strict, it ends other handshakes.
func (w *web) serveOnlyHTTP2(strict bool) {
	// Go lets a client of HTTP/1.1 pass if the server has exactly the protocol h2, so a client
	// without it is offered another one.
	config := &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		c := &tls.Config{GetCertificate: w.certificate, NextProtos: []string{"h2"}}
		if strict && !slices.Contains(hello.SupportedProtos, "h2") {
			c.NextProtos = []string{"other"}
		}
		return c, nil
	}}
	l, err := tls.Listen("tcp", "127.0.0.1:0", config)
	w.must(err)

	s := &http.Server{
		Protocols: new(http.Protocols), ErrorLog: log.New(io.Discard, "", 0),
		Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}),
	}
	s.Protocols.SetHTTP2(true)
	s.ConnState = func(c net.Conn, state http.ConnState) {
		if secure := c.(*tls.Conn); state == http.StateNew && secure.Handshake() == nil &&
			secure.ConnectionState().NegotiatedProtocol != "h2" {
			io.WriteString(c, "\x00\x00\x00\x04\x00\x00\x00\x00\x00") // an empty SETTINGS frame
			io.Copy(io.Discard, c)
		}
	}

	go s.Serve(l)
	w.Cleanup(func() { s.Close() })
	w.secure = l
}

// awaitDiagnosis waits until the description of the site contains text. It returns that if epx
// status lists the site.
func (w *web) awaitDiagnosis(text string) (listed string) {
	w.Helper()
	eventually.Succeeds(w, "the diagnosis has "+text, func() error {
		activity, err := w.client.Activity(w.Context(), client.ActivityQuery{})
		w.must(err)
		for _, row := range activity.Rows {
			if sentence := diagnosis.Describe(&row, strings.TrimSpace).Sentence(); strings.Contains(sentence, text) {
				if diagnosis.InTrouble(&row) {
					listed = sentence
				}
				return nil
			}
		}
		return fmt.Errorf("the activity is %+v", activity.Rows)
	})
	return listed
}

func TestOnlyHTTP2_BlamesNoExitAndSuggestsMirror(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ sign, want string }{
		{"alert", "502 http2_required"},
		{"frames", "502 http2_required"},
		{"status", "505 1"},
	} {
		t.Run(c.sign, func(t *testing.T) {
			w := newWeb(t, func(w http.ResponseWriter, v visit) {
				if v.ProtoMajor != 2 {
					w.WriteHeader(http.StatusHTTPVersionNotSupported)
				}
			})
			if c.sign != "status" {
				w.serveOnlyHTTP2(c.sign == "alert")
			}

			w.addExits("a", "b")
			g := w.startInspector()
			got := g.crawler("").get("/")
			w.want("without mirror", got.String(), c.want)
			if got.StatusCode == http.StatusBadGateway && !strings.Contains(got.body, "mirror") ||
				w.connections.Load() != 1 {
				t.Errorf("%d connections have led to %q", w.connections.Load(), got.body)
			}
			if listed := w.awaitDiagnosis("speaks only HTTP/2"); !strings.Contains(listed, "need mirror") {
				t.Errorf("epx status says %q", listed)
			}
			w.want("with mirror", g.crawler(",mirror").get("/").String(), "200 1")
			w.wantNoBan(2)
		})
	}
}

func TestRefusalOfEveryExit_SuggestsMirrorOnlyWhereItChangesSomething(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		parameters, address string
		suggested           bool
	}{
		"inspected":  {"", "https://shop.test", true},
		"mirrored":   {",mirror", "https://shop.test", false},
		"plain HTTP": {"", "http://shop.test", false},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWeb(t, func(w http.ResponseWriter, _ visit) { w.WriteHeader(http.StatusForbidden) })
			w.setSite(site.Spec{ControlPath: "/control"})
			w.addExits("a", "b")
			g := w.startInspector()
			w.want("the response", g.crawler(c.parameters+",wait=0").get(c.address).String(), "403 2 banned")
			if sentence := w.awaitDiagnosis("blocks every address of the pool ns/own (status 403)"); strings.Contains(sentence,
				"mirror") != c.suggested {
				t.Errorf("epx status says %q", sentence)
			}
		})
	}
}
