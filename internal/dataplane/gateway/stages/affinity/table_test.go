package affinity

import (
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/stages/pipeline"
)

func TestTable_AFloodOfOnePrincipalDisplacesOnlyItsOwnEntries(t *testing.T) {
	all, now, login := newTable[*exits.Affinity](100, time.Hour, fromLastUse), time.Now(), &exits.Affinity{}
	all.put("quiet", 0, login, now)
	for k := range key(1000) {
		all.put("busy", k+1, login, now)
		all.get(1, now)
	}

	for k, want := range map[key]quality{0: unique, 1: unique, 2: unknown, 1000: unique} {
		if _, got := all.get(k, now); got != want {
			t.Errorf("entry %d has the quality %d, want %d", k, got, want)
		}
	}

	if all.entries.Size() > 100 {
		t.Errorf("the table has %d entries", all.entries.Size())
	}
}

func FuzzRedirect(f *testing.F) {
	f.Add("/a/b?c", "../d%zz?e=%#f")
	f.Add("/a%20%c3%A9", "%")
	f.Add("*", "//[::1]:1/%2F")
	f.Fuzz(func(t *testing.T, path, location string) {
		r := newRedirects(1)
		req := &pipeline.Request{Request: &message.Request{Path: path}, From: &exits.Client{}}
		r.add(req, location, origin{}, false, time.Now())
		plain := unescape(path)
		if !strings.ContainsAny(plain, "%?") && r.key(req.From, "", path) != r.key(req.From, "", plain) {
			t.Errorf("%q and %q have different keys", path, plain)
		}
		if got := unescape(escapeStrayPercents(location)); got != unescape(location) || got == "" && location != "" {
			t.Errorf("%q becomes %q", location, got)
		}
	})
}
