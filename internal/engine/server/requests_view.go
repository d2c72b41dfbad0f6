package server

import (
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/usage"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// These constants bound the texts that a gateway sends. A longer text is truncated, so that one odd
// request cannot hide the other requests.
const (
	maxWordBytes = 64
	// maxNameBytes is large enough for a key of the form namespace/name.
	maxNameBytes = 320
)

func viewOfRequest(r *gatewayapi.RecentRequest, from *recentReply) *client.RecentRequest {
	// The gateway sends the request's age and not a time, so that its clock need not agree with
	// other clocks.
	ended := from.at.Add(-max(r.Age.Duration(), 0))
	path, _, _ := strings.Cut(r.Path, "?")
	tries := lastOf(r.Tries, gatewayapi.MaxRecentTries)
	v := &client.RecentRequest{
		Time: ended, DurationMillis: max(int64(r.Took), 0), Gateway: from.gateway,
		Principal: clipped(r.Principal, maxNameBytes), Session: clipped(r.Session, maxWordBytes),
		Method: clipped(r.Method, maxWordBytes), Host: clipped(r.Host, maxNameBytes),
		Path:          clipped(path, gatewayapi.MaxRecentPath),
		RequestEnding: viewOfEnding(r.Ending), OmittedTries: max(r.Omitted, 0) + len(r.Tries) - len(tries),
		StopRule: clipped(r.StopRule, maxWordBytes), ExitRule: clipped(r.ExitRule, maxWordBytes),
	}
	v.WaitMillis = min(max(int64(r.Waited), 0), v.DurationMillis)
	if r.Moved != "" {
		v.Moved = string(usage.KnownMoveCause(r.Moved))
	}

	arrived := ended.Add(-max(r.Took.Duration(), 0))
	for i := range tries {
		v.Tries = append(v.Tries, viewOfTry(&tries[i], arrived))
	}

	own := lastOf(r.Own, gatewayapi.MaxOwnRequests)
	v.OmittedOwnRequests = max(r.OmittedOwn, 0) + len(r.Own) - len(own)
	for _, o := range own {
		v.OwnRequests = append(v.OwnRequests, client.OwnRequest{
			Reason: clipped(o.Reason, maxWordBytes), TryNumber: max(o.Try, 0), Proxy: clipped(o.Proxy, maxNameBytes),
			Result: clipped(string(o.Result), maxWordBytes), Status: o.Status,
		})
	}
	return v
}

func viewOfTry(t *gatewayapi.RecentTry, arrived time.Time) client.RecentTry {
	return client.RecentTry{
		Proxy: clipped(t.Proxy, maxNameBytes), Group: clipped(t.Group, maxNameBytes),
		Exit: clipped(t.Exit, maxWordBytes), Tier: int(t.Tier),
		RequestEnding: viewOfEnding(t.Ending), Verdict: clipped(t.Verdict, maxWordBytes),
		VerdictRule: clipped(t.VerdictRule, maxWordBytes), Kind: clipped(string(t.Kind), maxWordBytes),
		NextRules: clipped(t.NextRules, gatewayapi.MaxNextRules*maxWordBytes),
		Class:     clipped(string(t.Class), maxWordBytes), DurationMillis: max(int64(t.Took), 0),
		WaitMillis: max(int64(t.Waited), 0), RetryAfterMillis: max(int64(t.RetryAfter), 0),
		Time: arrived.Add(max(t.Began.Duration(), 0)),
	}
}

func viewOfEnding(e gatewayapi.Ending) client.RequestEnding {
	return client.RequestEnding{
		Result: clipped(string(e.Result), maxWordBytes), Status: e.Status,
		Rule: clipped(e.Rule, maxNameBytes), Error: clipped(e.Error, maxWordBytes),
	}
}

// clipped cuts valid UTF-8 to at most n bytes, between two characters.
func clipped(text string, n int) string {
	if len(text) <= n {
		return text
	}
	return strings.ToValidUTF8(strings.Clone(text[:n]), "")
}
