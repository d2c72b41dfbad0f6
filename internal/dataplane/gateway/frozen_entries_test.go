package gateway_test

import (
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-logr/logr/funcr"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/quality"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

func TestFrozenEntry_OfAPricedListIsProbedOnceAnotherConnectsFirst(t *testing.T) {
	w := newWeb(t, func(w http.ResponseWriter, v visit) {
		w.Header().Set("Connection", "close")
		echoExit(w, v)
	})

	var freezeNext atomic.Bool
	frozen := make(chan string, 1)
	for _, name := range []string{"a", "b"} {
		w.addExit(name, listed)
		w.intercept(name, func(_ int, c net.Conn) bool { // This also gives the entry a price per GB.
			if !freezeNext.Swap(false) {
				return false
			}
			frozen <- name
			io.Copy(io.Discard, c)
			return true
		})
	}

	g, stopped := w.startStoppedInspector()
	g.crawler("").get("/first")

	freezeNext.Store(true)
	page := inBackground(func() got { return g.crawler("").get("/second") })
	name := eventually.Receive(t, "a connection hangs", frozen)
	w.advanceUntil(stopped, quality.LeastSilence, "another entry connects", func() bool { return w.count("/second") > 0 })
	eventually.Receive(t, "the page", page)

	w.advanceUntil(stopped, time.Second, "the operator is asked to check "+name, func() bool {
		_, found := w.doubted.Load(name)
		return found
	})
}

func TestAccessLog_CountsAPostThatIsLostOnAReusedConnection(t *testing.T) {
	w := newWeb(t, func(_ http.ResponseWriter, v visit) {
		if v.Method == http.MethodPost {
			panic(http.ErrAbortHandler)
		}
	})
	w.addExit("a")

	posts := make(chan string, 1)
	log := funcr.NewJSON(func(line string) {
		if strings.Contains(line, `"method":"POST"`) {
			posts <- line
		}
	}, funcr.Options{Verbosity: 1})
	g := w.startInspector()
	_, g.address, _ = w.serve(forwardproxy.Config{Backend: g.Gateway, Log: log})

	client := g.crawler("")
	client.get("/")
	client.do(http.MethodPost, "/order", strings.NewReader("a=1"))

	line := eventually.Receive(t, "the line of the POST", posts)
	if !strings.Contains(line, `"code":"upstream_failed"`) || !strings.Contains(line, `"failedTries":1`) {
		t.Errorf("got %s, want upstream_failed after one failed try", line)
	}
}
