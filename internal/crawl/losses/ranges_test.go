package losses

import (
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
)

func TestLedger_EachRangeOfAFileCanBeLost(t *testing.T) {
	broken := gatewayapi.Ending{Result: gatewayapi.OK, Status: 500}
	request := func(byteRange string, e gatewayapi.Ending, received int64) Outcome {
		o := get("https://shop.test/video", e)
		o.Range, o.Received = byteRange, received
		return o
	}
	fails := func(byteRange string) Outcome { return request(byteRange, broken, 20) }
	isCut := func(byteRange string) Outcome { return request(byteRange, left, 1000) }
	gets := func(byteRange string, received int64) Outcome {
		return request(byteRange, gatewayapi.Ending{Result: gatewayapi.OK, Status: 206}, received)
	}

	for name, c := range map[string]struct {
		outcomes []Outcome
		want     string
	}{
		"other ranges work": {
			[]Outcome{fails("bytes=100-199"), gets("bytes=0-99", 100), fails("bytes=300-399"), gets("bytes=200-299", 100)},
			"[bytes=100-199][bytes=300-399]",
		},
		"a retry fails":                {[]Outcome{fails("bytes=100-199"), fails("bytes=100-190")}, "[bytes=100-190]"},
		"a retry has another length":   {[]Outcome{fails("bytes=100-199"), gets("bytes=100-190", 91)}, ""},
		"a download is resumed":        {[]Outcome{isCut(""), isCut("bytes=100-"), gets("bytes=700-999", 300)}, ""},
		"a download was whole":         {[]Outcome{isCut(""), request("bytes=1000-", gatewayapi.Ending{Result: gatewayapi.OK, Status: 416}, 0)}, ""},
		"a range is resumed":           {[]Outcome{isCut("bytes=100-199"), gets("bytes=150-199", 50)}, ""},
		"the next range follows a cut": {[]Outcome{isCut("bytes=100-199"), gets("bytes=200-299", 100)}, "[bytes=100-199]"},
		"resuming fails":               {[]Outcome{isCut(""), fails("bytes=100-")}, "[bytes=100-]"},
		"a player skips a part":        {[]Outcome{fails("bytes=100-"), gets("bytes=500-", 500)}, "[bytes=100-]"},
		"only the end works":           {[]Outcome{fails(""), gets("bytes=500-", 500)}, "[]"},
		"the whole file follows":       {[]Outcome{fails("bytes=100-199"), request("", page, 1000)}, ""},
		"the file is closed early":     {[]Outcome{fails("bytes=100-199"), request("", page, 0)}, "[bytes=100-199]"},
		"a suffix is repeated":         {[]Outcome{fails("bytes=-22"), fails("bytes=-99"), gets("bytes=-22", 22)}, "[bytes=-99]"},
	} {
		ledger := NewLedger()
		for _, o := range c.outcomes {
			ledger.Add(o)
		}

		var got strings.Builder
		for _, loss := range ledger.Report().URLs {
			got.WriteString("[" + loss.Range + "]")
		}
		if got.String() != c.want {
			t.Errorf("%s: the losses are %q, want %q", name, got.String(), c.want)
		}
	}
}

func FuzzPart_ReplacesItsOwnFailure(f *testing.F) {
	for _, seed := range []string{"", "bytes=0-", "bytes=5-2", "bytes=-5", "bytes=1-2,4-5", "items=1-2", "bytes=4611686018427387903-"} {
		f.Add(seed, int64(1<<40))
	}
	f.Fuzz(func(t *testing.T, byteRange string, received int64) {
		ledger := NewLedger()
		for _, e := range []gatewayapi.Ending{left, banned, {Result: gatewayapi.OK, Status: 206}} {
			ledger.Add(Outcome{Method: "GET", URL: "/video", Range: byteRange, Received: received, Ending: e})
		}
		if ledger.Report().Count > 0 || ledger.parts.count > 0 || len(ledger.parts.byFile) > 0 {
			t.Errorf("a loss remains: %+v", ledger.parts)
		}
	})
}
