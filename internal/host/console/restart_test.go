package console

import (
	"strings"
	"testing"
	"time"

	"github.com/go-logr/logr"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/server"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/usage"
)

func TestPages_ClaimNoTrafficOfTheTimeBeforeARestart(t *testing.T) {
	t.Parallel()
	started := time.Now().Add(-30 * time.Minute)
	x := newRig(t, func(o *server.Options) {
		o.LeadingSince = func() time.Time { return started }
		o.Archive = usage.NewArchive(o.Clock, logr.Discard())
		o.Archive.Loaded()
		o.Archive.Add("alice", "shop.example", "crawl/pool/shop", usage.Figures{Connections: 77})
		o.Archive.Add(usage.Probes, usage.Probes, "crawl/pool/shop", usage.Figures{BytesDown: 1})
	})
	x.put("a", "192.0.2.1")
	x.open(nil)

	x.shows("/costs?by=principal&period=7d", "alice", " 77 ")
	if page := x.shows("/principals?window=24h", "in the last 24 hours", "alice 0 0 0 77 "); strings.Contains(page, usage.Probes) {
		t.Error("the probes are listed as a principal")
	}
	for _, path := range []string{"/", "/proxies", "/sites", "/principals"} {
		x.shows(path+"?window=1h", "since the start at "+started.Format("15:04"))
		x.shows(path+"?window=15m", "in the last 15 minutes")
	}
}
