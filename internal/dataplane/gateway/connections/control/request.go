package control

import (
	"crypto/rand"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/reporting/requestlog"
)

// isSpecific reports whether f applies only to the URL or the body of its own request.
func isSpecific(f message.Field) bool {
	name := strings.ToLower(f.Name)
	return name == "range" || name == "expect" || strings.HasPrefix(name, "if-") || strings.HasPrefix(name, "content-")
}

// controlRequest builds the HTTP request for the control request c. It goes to the server of
// template, which must have no personal header fields.
func controlRequest(template *message.Request, c *exits.ControlRequest, method string) *message.Request {
	path := c.Path
	if c.Random {
		separator := "?"
		if strings.Contains(path, "?") {
			separator = "&"
		}
		path += separator + "_=" + strings.ToLower(rand.Text()[:8])
	}

	req := &message.Request{
		Method: method, Target: "http://" + template.Authority + path,
		Style: template.Style, Destination: template.Destination,
		Authority: template.Authority, Path: path, Client: message.NoClient{},
	}
	for _, f := range template.Fields {
		if f.Kind == message.Host || f.Kind == message.Connection ||
			f.Kind == message.EndToEnd && (c.AsSent || !isSpecific(f)) {
			req.Fields = append(req.Fields, f)
		}
	}
	return req
}

// reasonOf says why the control request c is sent, for the log of requests.
func reasonOf(c *exits.ControlRequest) requestlog.Reason {
	switch isTest := c.Kind == blocks.Test; {
	case isTest && c.AfterBan:
		return requestlog.TestBannedExit
	case isTest && c.Elsewhere:
		return requestlog.TestSite
	case isTest:
		return requestlog.TestPausedExit
	case c.NeedsConnection:
		return requestlog.TestRotation
	case c.Precautionary:
		return requestlog.FindControlPage
	case c.Fresh:
		return requestlog.CheckSilentExit
	case c.AsSent:
		return requestlog.RecheckExit
	}
	return requestlog.ExplainRejection
}
