package upstream

import (
	"regexp"
	"slices"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

// otherSchemes are the authentication schemes besides Basic that a message may name. Any further
// name is a text of the proxy's choice, which could repeat the login.
var otherSchemes = []string{"NTLM", "Negotiate", "Kerberos", "Digest", "Bearer"}

// quotedString matches the value of a parameter, in which a comma separates nothing.
var quotedString = regexp.MustCompile(`"(?:[^"\\]|\\.)*"?`)

// schemesInsteadOfBasic returns those of otherSchemes that a response offers, or none if it also
// offers Basic. response can be nil.
func schemesInsteadOfBasic(response *message.Head) []string {
	if response == nil {
		return nil
	}

	offered := map[string]bool{}
	for _, f := range response.Fields {
		if !f.Is("Proxy-Authenticate") && !f.Is("WWW-Authenticate") {
			continue
		}
		// Commas separate both challenges and their parameters (RFC 9110, section 11.6.1).
		for element := range strings.SplitSeq(quotedString.ReplaceAllString(f.Value, ""), ",") {
			words := strings.Fields(element)
			if len(words) == 1 || len(words) > 1 && !strings.HasPrefix(words[1], "=") {
				offered[strings.ToLower(words[0])] = true
			}
		}
	}

	if offered["basic"] {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(otherSchemes), func(name string) bool { return !offered[strings.ToLower(name)] })
}
