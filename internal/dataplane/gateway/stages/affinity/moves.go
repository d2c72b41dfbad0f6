package affinity

import (
	"net/http"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/stages/pipeline"
)

// tellMove adds a header field to resp if the session of req has moved to another exit. Inspected
// responses carry the field until one of them has reached the client's own code. Any other response
// carries it only if the session moved for that very request.
func tellMove(req *pipeline.Request, resp *message.Response) {
	cause := req.Record.Moved
	if req.Inspected {
		cause = exits.TellMove(req.LastTry, reachesScript(req, &resp.Head))
	}
	if cause != "" {
		resp.Fields = append(resp.Fields, message.Field{Name: gatewayapi.MovedField, Value: string(cause)})
	}
}

// reachesScript reports whether the client's own code will see resp. It is false for a redirect and
// for a part of a browser's page, because clients handle those by themselves. It is also false if
// the client has given up on the request.
func reachesScript(req *pipeline.Request, resp *message.Head) bool {
	isRedirect := resp.Status >= http.StatusMultipleChoices &&
		resp.Status < http.StatusBadRequest && resp.Find("Location") != nil
	return !isRedirect && !req.IsPartOfPage() && !req.Client.Left()
}
