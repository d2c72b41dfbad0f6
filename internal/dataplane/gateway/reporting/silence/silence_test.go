package silence

import (
	"fmt"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
)

func TestTable_FindsASiteThatRespondsToNothing(t *testing.T) {
	const never = 0
	for name, c := range map[string]struct {
		// Each of the clients waits for timeout seconds, and then asks for another URL.
		clients, timeout int
		// respondsEvery is the number of seconds between the responses to other requests.
		respondsEvery int
		overdue       time.Duration
		// endsAfter is when the clients stop.
		endsAfter int
		want      string
	}{
		"patient clients":           {clients: 3, timeout: 180, endsAfter: 100, want: "from 45 to 129"},
		"a client that times out":   {clients: 1, timeout: 10, endsAfter: 100, want: "from 45 to 129"},
		"two slow URLs":             {clients: 2, timeout: 180, endsAfter: 100},
		"clients that soon give up": {clients: 3, timeout: 10, endsAfter: 40},
		"other URLs that work":      {clients: 3, timeout: 180, respondsEvery: 40, endsAfter: 170},
		"pages that are always slow": {
			clients: 3, timeout: 180, overdue: 90 * time.Second, endsAfter: 100, want: "from 90 to 129",
		},
	} {
		var table Table
		at := func(second int) time.Time { return time.Unix(int64(second), 0) }
		shop := Site{"team", "shop.example"}
		var seconds []int
		for second := 1; second < 200; second++ {
			if c.respondsEvery != never && second%c.respondsEvery == 0 {
				table.Responded(shop, at(second))
			}
			for client := 0; client < c.clients && second <= c.endsAfter; client++ {
				sent := second - second%c.timeout
				table.Waiting(Request{Site: shop, Path: fmt.Sprint(client, "/", sent), Sent: at(sent), Overdue: c.overdue}, at(second))
			}

			var report gatewayapi.Report
			if table.AddFindings(&report, at(second)); len(report.Findings) > 0 {
				seconds = append(seconds, second)
			}
		}

		var got string
		if len(seconds) > 0 {
			got = fmt.Sprint("from ", seconds[0], " to ", seconds[len(seconds)-1])
		}
		if got != c.want || len(table.sites) > 0 && c.endsAfter < 150 {
			t.Errorf("%s: got %q with %d records left, want %q", name, got, len(table.sites), c.want)
		}
	}
}

func TestTable_LeavesRoomForOtherPrincipals(t *testing.T) {
	var table Table
	sent, now := time.Unix(0, 0), time.Unix(60, 0)
	for url := range leastURLs {
		path := fmt.Sprint("/", url)
		for host := range gatewayapi.MaxFindings {
			table.Waiting(Request{Site: Site{"a", fmt.Sprint(host, ".example")}, Path: path, Sent: sent}, now)
		}
		table.Waiting(Request{Site: Site{"b", "shop.example"}, Path: path, Sent: sent}, now)
	}

	var report gatewayapi.Report
	table.AddFindings(&report, now)
	if last := report.Findings[len(report.Findings)-1]; last.Principal != "b" {
		t.Errorf("the last of %d findings is %+v", len(report.Findings), last)
	}
}
