package cli

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/runrecord"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
)

// publishRun makes this process a run with the API at a URL.
func publishRun(t *testing.T, api string) (withdraw func()) {
	t.Setenv("XDG_STATE_HOME", t.TempDir())
	dir, err := runrecord.DefaultDir()
	if err != nil {
		t.Fatal(err)
	}
	record, err := dir.Publish(runrecord.Record{API: api, Token: "token", Namespace: "default", Program: "scrapy"})
	if err != nil {
		t.Fatal(err)
	}
	withdraw = func() { record.End(runrecord.Ending{}) }
	t.Cleanup(withdraw)
	return withdraw
}

func TestRunFlag_SendsNothingToThePortOfARunThatHasEnded(t *testing.T) {
	isolate(t)
	withdraw := make(chan func(), 1)
	var requests atomic.Int32
	api := servers.Site(t, servers.AnyPort, func(w http.ResponseWriter, _ *http.Request) {
		// After its first response, this server stands for another program with the same port.
		if requests.Add(1) == 1 {
			(<-withdraw)()
		}
		w.Header().Set("Connection", "close")
		w.Header().Set("Content-Type", "application/json")
		io.WriteString(w, "{}")
	})
	withdraw <- publishRun(t, api)

	out, notes, code := epx("status --run")
	if code != exit.Unreachable || out != "" || !strings.Contains(notes, "has ended") || requests.Load() != 1 {
		t.Errorf("after %d requests, the code is %d, and the output is\n%s%s", requests.Load(), code, out, notes)
	}
}

func TestRunFlag_AdvisesAnUnbanOfTheSameRun(t *testing.T) {
	serveReport(t, gatewayapi.Report{Blocked: []gatewayapi.BlockedGroup{
		{Namespace: "default", Group: "proxy/p", Host: "shop.example", Principal: "default", NextTrial: 60_000},
	}})
	publishRun(t, os.Getenv("EGRESS_API"))

	wantOutputs(t, map[string][]string{
		"status":       {`epx unban --target shop\.example`},
		"status --run": {fmt.Sprintf(`epx unban --run=%d --target shop\.example`, os.Getpid())},
	})
}
