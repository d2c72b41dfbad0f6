package control

import (
	"net/http"
	"slices"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/message"
)

// PageUse says whether req may be sent again as a control request once it has worked.
func PageUse(req *message.Request) exits.PageUse {
	switch {
	case req.Method != http.MethodGet:
		return exits.NeverAgain
	case slices.ContainsFunc(req.Fields, isSecret):
		return exits.WithoutSecrets
	}
	return exits.AsSent
}

func isSecret(f message.Field) bool { return f.Is("Cookie") || f.Is("Authorization") }

// isSpecific reports whether f applies only to the URL or the body of its own request.
func isSpecific(f message.Field) bool {
	name := strings.ToLower(f.Name)
	return name == "range" || name == "expect" || strings.HasPrefix(name, "if-") || strings.HasPrefix(name, "content-")
}

// controlRequest returns a GET for path on the server of from. It never says who the client is. asSent says that path is that of from.
func controlRequest(from *message.Request, path string, asSent bool) *message.Request {
	req := &message.Request{
		Head:        message.Head{Method: http.MethodGet, Target: "http://" + from.Authority + path},
		Destination: from.Destination, Authority: from.Authority, Path: path, Client: message.NoClient{},
	}
	for _, f := range from.Fields {
		if f.Kind == message.Host || f.Kind == message.Connection || f.Kind == message.EndToEnd && !isSecret(f) && (asSent || !isSpecific(f)) {
			req.Fields = append(req.Fields, f)
		}
	}
	return req
}
