package cli

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/http/cookiejar"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
)

func TestConsole_ServesUntilItIsStoppedAndKeepsItsCookieFromOtherPorts(t *testing.T) {
	serveReport(t, gatewayapi.Report{})
	runSteps(t, nil, []step{{"console --listen nowhere", exit.Invalid, `use the form IP:PORT`}})
	ctx, stop := context.WithCancel(t.Context())
	defer stop()

	printed, out := io.Pipe()
	code := make(chan int, 1)
	go func() {
		defer out.Close()
		code <- execute(ctx, &factory.Factory{
			Program: factory.NewProgram("linux", strings.Fields("epx console --read-only -o json")),
			Out:     out, Notes: t.Output(),
		})
	}()

	var got struct{ Link string }
	if err := json.NewDecoder(printed).Decode(&got); err != nil || !strings.HasPrefix(got.Link, "http://127.0.0.1:") {
		t.Errorf("got the link %q and %v", got.Link, err)
	}

	// Like a browser, the jar ignores ports.
	jar, _ := cookiejar.New(nil)
	browser := &http.Client{Jar: jar, Transport: &http.Transport{DisableKeepAlives: true}}
	other := servers.Site(t, servers.AnyPort, func(_ http.ResponseWriter, r *http.Request) {
		if cookie := r.Header.Get("Cookie"); cookie != "" {
			t.Errorf("another local server got the cookie %s at %s", cookie, r.URL)
		}
	})
	for _, url := range []string{got.Link, other + "/", other + "/login", other + "/proxies", other + "/s/"} {
		res, err := browser.Get(url)
		if err != nil {
			t.Fatal(err)
		}
		if res.Body.Close(); res.StatusCode != http.StatusOK {
			t.Errorf("%s responded with %s", url, res.Status)
		}
	}

	stop()
	if got := <-code; got != 0 {
		t.Errorf("the exit code is %d", got)
	}
}
