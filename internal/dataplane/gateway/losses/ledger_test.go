package losses

import (
	"fmt"
	"runtime"
	"strconv"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

var (
	page   = gatewayapi.Ending{Result: gatewayapi.OK, Status: 200}
	banned = gatewayapi.Ending{Result: gatewayapi.Banned, Status: 403}
)

func get(path string) *message.Request {
	return &message.Request{Head: message.Head{Method: "GET"}, Destination: message.Destination{Address: "shop.test:443", Inside: message.TLSTunnel}, Path: path}
}

func TestLedger_TheLastEndingOfAURLDecidesWhetherItIsLost(t *testing.T) {
	for _, c := range []struct {
		last gatewayapi.Ending
		want Cause
	}{
		{page, ""},
		{gatewayapi.Ending{Result: gatewayapi.OK, Status: 404}, ""},
		{gatewayapi.Ending{Result: gatewayapi.Failed, Status: 404}, ""},
		{gatewayapi.Ending{Result: gatewayapi.Relayed, Status: 200}, ""},
		{gatewayapi.Ending{Result: gatewayapi.Failed, Status: 403, Error: gatewayapi.CodeRobotsDisallowed}, ""},
		{gatewayapi.Ending{Result: gatewayapi.Banned, Status: 200}, Banned},
		{gatewayapi.Ending{Result: gatewayapi.Relayed, Status: 403}, Banned},
		{gatewayapi.Ending{Result: gatewayapi.RateLimited, Status: 503}, RateLimited},
		{gatewayapi.Ending{Result: gatewayapi.Relayed, Status: 429}, RateLimited},
		{gatewayapi.Ending{Result: gatewayapi.Failed, Status: 500}, ServerError},
		{gatewayapi.Ending{Result: gatewayapi.Failed, Status: 503, Error: "no_match"}, Failed},
		{gatewayapi.Ending{Result: gatewayapi.Failed, Error: gatewayapi.CodeClientLeft}, Failed},
	} {
		l := NewLedger()
		l.Begin(get("/a")).End(banned)
		l.Begin(get("/a")).End(c.last)
		var got Cause
		for _, loss := range l.Report().URLs {
			got += loss.Cause
		}
		if got != c.want {
			t.Errorf("%+v: the cause is %q, want %q", c.last, got, c.want)
		}
	}
}

func TestLedger_TellsQueriesAndBodiesApart(t *testing.T) {
	post := func(body string) *message.Request {
		m := get("/api")
		m.Method = "POST"
		m.Body = &message.Buffer{Content: []byte(body)}
		return m
	}
	l := NewLedger()
	l.Begin(get("/a?q=\xff\x1b")).End(banned)
	l.Begin(post("first")).End(banned)
	l.Begin(get("/a?q=2")).End(page)
	l.Begin(post("second")).End(page)
	const want = "{2 50 0 [{https://shop.test/a?q=%FF%1B GET banned 403 } {https://shop.test/api POST banned 403 }]}"
	if got := fmt.Sprint(l.Report()); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestLedger_AnOpenTunnelIsReceivingButNoPage(t *testing.T) {
	l := NewLedger()
	opened := gatewayapi.Ending{Result: gatewayapi.Relayed}
	tunnel := l.Begin(&message.Request{Head: message.Head{Method: "CONNECT"}})
	tunnel.Respond(opened)
	rejected := l.Begin(get("/"))
	rejected.Respond(banned)
	if got := l.Progress(); got != (Progress{Waiting: 1, Receiving: 1}) {
		t.Errorf("meanwhile, the progress is %+v", got)
	}
	tunnel.End(opened)
	rejected.End(banned)
	if got := l.Progress(); got != (Progress{Failures: 1}) {
		t.Errorf("at the end, the progress is %+v", got)
	}
}

func TestLedger_AMillionLossesCostBoundedMemory(t *testing.T) {
	heap := func() int64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	const urls = MaxListed + maxUnlisted + 10
	before, l, m := heap(), NewLedger(), get("")
	for i := range urls {
		if i > MaxListed && len(l.unlisted) < maxUnlisted { // A million real requests would take seconds.
			l.unlisted[uint64(i)] = struct{}{}
			continue
		}
		m.Path = "/" + strconv.Itoa(i)
		l.Begin(m).End(banned)
	}
	if grown := heap() - before; grown > 80<<20 {
		t.Errorf("the ledger takes %d MiB", grown>>20)
	}
	l.Begin(get("/" + strconv.Itoa(MaxListed))).End(page)
	if r := l.Report(); r.Count != urls-1 || len(r.URLs) != MaxListed || r.Unlisted != r.Count-MaxListed {
		t.Errorf("%d are lost, %d listed and %d unlisted", r.Count, len(r.URLs), r.Unlisted)
	}
}

func TestLedger_ListsFewerURLsIfTheyAreLong(t *testing.T) {
	l, long := NewLedger(), strings.Repeat("a", MaxListedBytes/4)
	for i := range 5 {
		l.Begin(get("/" + strconv.Itoa(i) + long)).End(banned)
	}
	if r := l.Report(); len(r.URLs) != 3 || r.Unlisted != 2 {
		t.Errorf("%d are listed and %d unlisted", len(r.URLs), r.Unlisted)
	}
}
