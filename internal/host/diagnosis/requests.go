package diagnosis

import (
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// Forbidden is the verdict on a try whose URL is to blame. People see it as the result too, which
// the API calls banned.
const Forbidden = "forbidden"

// MarkForbidden gives a request for a forbidden URL the result Forbidden, and also those of its
// tries that have no other verdict.
func MarkForbidden(r client.RecentRequest) client.RecentRequest {
	const banned = string(gatewayapi.Banned)
	var last string
	for _, try := range r.Tries {
		if try.Verdict != "" {
			last = try.Verdict
		}
	}

	if r.Result != banned || last != Forbidden {
		return r
	}

	r.Result = Forbidden
	r.Tries = slices.Clone(r.Tries)
	for i, try := range r.Tries {
		if try.Result == banned && (try.Verdict == "" || try.Verdict == Forbidden) {
			r.Tries[i].Result = Forbidden
		}
	}
	return r
}

// TryKind says why a try was started. It is empty for an ordinary try.
func TryKind(kind string) string {
	if kind == "" {
		return ""
	}
	return kind + " try"
}

// Interruption explains an error code for which the gateway sends no response. It is empty for any
// other code.
func Interruption(code string) string {
	switch code {
	case gatewayapi.CodeClientLeft:
		return "the client stopped waiting"
	case gatewayapi.CodeIncomplete:
		return "the body broke off"
	case gatewayapi.CodeOvertaken:
		return "another try was quicker"
	}
	return ""
}
