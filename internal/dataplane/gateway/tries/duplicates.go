package tries

import (
	"cmp"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/pipeline"
)

// MayDuplicate reports whether a request that can be repeated may also be at its site twice at the same time. A duplicate can break a long
// poll or use up a link, so it must not belong to a user or to an exchange of several requests.
func MayDuplicate(req *pipeline.Request) bool {
	keepsExit := req.From.Session != "" || req.Affinity != nil
	return !keepsExit && req.Find("Authorization") == nil && !isFromScript(req.Request) && !awaitsEvents(req.Request)
}

// isFromScript reports whether a script in a browser may have sent req.
func isFromScript(req *message.Request) bool {
	if purpose := req.Find("Sec-Fetch-Dest"); purpose != nil {
		return purpose.Value == "empty"
	}
	if req.Inside == message.TLSTunnel {
		return false
	}
	// Browsers send that field only to HTTPS sites. Elsewhere, only a page can be told from a script's request.
	isBrowser := contains(req, "User-Agent", "Mozilla/") && cmp.Or(req.Find("Accept-Language"), req.Find("Referer"), req.Find("Origin")) != nil
	return isBrowser && !contains(req, "Accept", "application/xhtml+xml")
}

// awaitsEvents reports whether any client says that req is meant to stay open. The parameter is that of socket.io.
func awaitsEvents(req *message.Request) bool {
	return req.Upgrades() || contains(req, "Accept", "text/event-stream") || strings.Contains(req.Path, "transport=polling")
}

func contains(req *message.Request, field, text string) bool {
	f := req.Find(field)
	return f != nil && strings.Contains(f.Value, text)
}
