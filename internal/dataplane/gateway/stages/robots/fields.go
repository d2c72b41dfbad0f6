package robots

import (
	"slices"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

// describingFields are the names, in lower case, of the header fields that say what kind of client
// is asking. Some sites reject a request without them.
var describingFields = []string{"user-agent", "from", "accept-language", "upgrade-insecure-requests"}

// fieldsFor returns the header fields of a request for robots.txt, in the client's order. It copies
// only the fields that describe the client, because a redirect can lead to another host, and
// because other principals will obey the response.
func fieldsFor(client *message.Head, host, agent string) []message.Field {
	own := message.Head{Fields: []message.Field{{Name: "Host", Value: host, Kind: message.Host}}}
	for _, f := range client.Fields {
		name := strings.ToLower(f.Name)
		switch {
		case slices.Contains(describingFields, name),
			strings.HasPrefix(name, "sec-ch-ua"), strings.HasPrefix(name, "sec-fetch-"):
		case name == "accept" && strings.Contains(f.Value, "*/*"):
			// A narrower Accept is not copied, because it could get 406 for a file that exists.
		case name == "accept-encoding" && strings.Contains(f.Value, "gzip"):
			f.Value = "gzip" // textOf can decode no other content coding.
		default:
			continue
		}
		own.Fields = append(own.Fields, message.Field{Name: f.Name, Value: f.Value})
	}

	for _, f := range []message.Field{{Name: "User-Agent", Value: agent}, {Name: "Accept", Value: "*/*"}} {
		if own.Find(f.Name) == nil {
			own.Fields = append(own.Fields, f)
		}
	}
	return own.Fields
}
