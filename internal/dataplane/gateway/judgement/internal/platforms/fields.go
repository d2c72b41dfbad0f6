package platforms

import (
	"slices"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

// Fields carries the header fields of a response through the packages that do not deal with HTTP.
// The zero value has no fields.
type Fields struct{ list []message.Field }

// FieldsOf returns the fields of a response, without copying them.
func FieldsOf(response *message.Head) Fields { return Fields{response.Fields} }

// Platform returns the name of the hosting platform that these header fields identify according to
// the Sites of a namespace, or "".
func (all Fields) Platform(sites *site.Index, namespace string) string {
	return sites.PlatformOf(namespace, &message.Head{Fields: all.list})
}

// genericFields has prefixes, in lower case, of the header fields that hosts of any kind send. Such
// fields cannot identify a platform.
var genericFields = []string{
	"accept-", "access-control-", "age:", "alt-svc", "cache-", "cdn-cache-", "cf-",
	"connection", "content-", "cross-origin-", "date", "etag", "expires",
	"keep-alive", "last-modified", "link", "location", "nel", "p3p", "permissions-policy",
	"pragma", "referrer-policy", "report", "server-timing", "set-cookie",
	"strict-transport-", "transfer-encoding", "upgrade", "vary", "via", "x-amz-",
	"x-cache", "x-content-", "x-dns-", "x-download-", "x-frame-", "x-permitted-",
	"x-request-id", "x-robots-", "x-runtime", "x-served-by", "x-timer", "x-ua-", "x-xss-",
	"server:apache", "server:caddy", "server:cloudflare", "server:litespeed",
	"server:microsoft", "server:nginx", "server:openresty",
	"x-powered-by:asp", "x-powered-by:express", "x-powered-by:next", "x-powered-by:php",
}

// identifying returns the header fields that could identify a hosting platform, in lower case. It leaves
// out a field's value if that could not be used in the command that is suggested to the user.
func (all Fields) identifying() (fields []string) {
	const longestCompared = 100
	for _, f := range all.list {
		name := strings.ToLower(f.Name[:min(len(f.Name), longestCompared)])
		field := name + ":" + strings.ToLower(f.Value[:min(len(f.Value), longestCompared)])
		if slices.ContainsFunc(genericFields, func(beginning string) bool {
			return strings.HasPrefix(field, beginning)
		}) {
			continue
		}

		if !gatewayapi.IsHeaderText(field) {
			field = strings.Clone(name)
		}
		isNew := !slices.ContainsFunc(fields, func(other string) bool {
			return other == name || strings.HasPrefix(other, name+":")
		})
		if isNew && field != "server" && gatewayapi.IsHeaderText(field) && len(fields) < maxFields {
			fields = append(fields, field)
		}
	}
	return fields
}
