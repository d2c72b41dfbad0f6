package affinity

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/stages/pipeline"
)

func requestOf(principal, path string, arrived time.Time) *pipeline.Request {
	req := &pipeline.Request{Request: &message.Request{Path: path}, From: &exits.Client{}, SiteHost: "shop.test"}
	req.From.Principal = principal
	req.Record.Arrived = arrived
	return req
}

func TestRedirects_ALateRequestWaitsTenSecondsForItsExit(t *testing.T) {
	r, redirected := newRedirects(1), time.Now()
	r.add(requestOf("team", "/page", redirected), "/file", origin{}, false, redirected)

	arrived := redirected.Add(time.Minute)
	got, want := r.follow(requestOf("team", "/file", arrived)), exits.Ref{}.Affinity(arrived.Add(10*time.Second))
	if got == nil || *got != *want {
		t.Errorf("the affinity is %+v, want %+v", got, want)
	}
}

func TestRedirects_AFloodTakesBoundedMemoryAndLeavesTheTargetsOfOthers(t *testing.T) {
	heap := func() int64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	const limit, mostBytesPerTarget = 4096, 400
	r, now, before := newRedirects(limit), time.Now(), heap()

	r.add(requestOf("quiet", "/page", now), "/file", origin{}, false, now)
	for n := range 5 * limit {
		signed := fmt.Sprintf("/file/%d?signature=%s", n, strings.Repeat("s", 500))
		r.add(requestOf("busy", "/page", now), signed, origin{}, false, now)
		if r.follow(requestOf("busy", signed, now)) == nil {
			t.Fatalf("target %d has no exit", n)
		}
	}

	if each := (heap() - before) / limit; each > mostBytesPerTarget {
		t.Errorf("the table takes %d bytes for each target that it may hold", each)
	}
	if r.follow(requestOf("busy", "/file", now)) != nil {
		t.Error("a principal follows the redirect of another")
	}
	if r.follow(requestOf("quiet", "/file", now)) == nil {
		t.Error("the flood has displaced the target of another principal")
	}
}

func TestRedirects_AnotherPageAllocatesNothing(t *testing.T) {
	r, now := newRedirects(1), time.Now()
	r.add(requestOf("team", "/page", now), "/file", origin{}, false, now)

	req := requestOf("team", "/search/caf%C3%A9?discount=10%", now)
	if got := testing.AllocsPerRun(100, func() { r.follow(req) }); got != 0 {
		t.Errorf("a request allocates %v times", got)
	}
}
