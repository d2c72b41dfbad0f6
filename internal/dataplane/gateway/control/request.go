package control

import (
	"crypto/rand"
	"hash/maphash"
	"net/http"
	"slices"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
)

// PageUse says whether req may be sent again as a control request once it has worked.
func PageUse(req *message.Request) blocks.PageUse {
	switch {
	case req.Method != http.MethodGet:
		return blocks.NeverAgain
	case slices.ContainsFunc(req.Fields, isSecret):
		return blocks.WithoutSecrets
	}
	return blocks.AsSent
}

var loginSeed = maphash.MakeSeed()

// Login returns a hash of the cookies and authorization of req, or 0 if it has none.
func Login(req *message.Request) (hash uint64) {
	for _, f := range req.Fields {
		if isSecret(f) {
			hash = (31*hash + maphash.String(loginSeed, f.Value)) | 1
		}
	}
	return hash
}

func isSecret(f message.Field) bool { return f.Is("Cookie") || f.Is("Authorization") }

// isSpecific reports whether f applies only to the URL or the body of its own request.
func isSpecific(f message.Field) bool {
	name := strings.ToLower(f.Name)
	return name == "range" || name == "expect" || strings.HasPrefix(name, "if-") || strings.HasPrefix(name, "content-")
}

// controlRequest returns c for the server of template, which has no secrets.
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
		Head:  message.Head{Method: method, Target: "http://" + template.Authority + path},
		Style: template.Style, Destination: template.Destination, Authority: template.Authority, Path: path, Client: message.NoClient{},
	}
	for _, f := range template.Fields {
		if f.Kind == message.Host || f.Kind == message.Connection || f.Kind == message.EndToEnd && (c.AsSent || !isSpecific(f)) {
			req.Fields = append(req.Fields, f)
		}
	}
	return req
}
