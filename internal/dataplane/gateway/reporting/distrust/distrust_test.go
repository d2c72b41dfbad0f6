package distrust

import (
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
)

func TestTable_FindsOnlyClientsThatKeepRejecting(t *testing.T) {
	for _, c := range []struct{ reason, steps, want string }{
		{"three alerts", "alert alert alert", "certain"},
		{"two alerts", "alert alert", ""},
		{"alerts beside a client that works", "accept alert accept alert alert accept", "certain"},
		{"rare alerts", "alert 1m alert 1m alert", ""},
		{"slow retries", "alert 59s alert 59s alert 59s", "certain"},
		{"a corrected client", "alert alert alert 1m", ""},
		{"a client that verifies after the handshake", "leave leave leave", "unsure"},
		{"that client once it is corrected", "leave leave leave accept", ""},
		{"a browser that closes its spare connections", "accept 59s leave leave leave", ""},
		{"a broken client after one that has worked", "accept 1m leave leave leave", "unsure"},
		{"an idle browser whose spare connections time out", "idle idle idle", ""},
	} {
		var table Table
		now := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
		for step := range strings.FieldsSeq(c.steps) {
			tunnel := Tunnel{Principal: "alice", Host: "shop.example", Opened: now}
			switch step {
			case "accept":
				table.Accepted("alice", now)
			case "alert":
				table.Rejected(tunnel, now)
				table.Left(tunnel, now)
			case "leave":
				table.Left(tunnel, now)
			case "idle":
				now = now.Add(promptDeparture)
				table.Left(tunnel, now)
			default:
				pause, _ := time.ParseDuration(step)
				now = now.Add(pause)
			}
			table.Accepted("bob", now)
		}

		var report gatewayapi.Report
		table.AddFindings(&report, now)
		got := ""
		for _, f := range report.Findings {
			got += map[bool]string{true: "unsure", false: "certain"}[f.Unsure]
		}

		if got != c.want {
			t.Errorf("%s: got %q, want %q", c.reason, got, c.want)
		}
		if table.AddFindings(&report, now.Add(memory)); len(table.byPrincipal) > 0 {
			t.Errorf("%s: quiet principals are remembered", c.reason)
		}
	}
}
