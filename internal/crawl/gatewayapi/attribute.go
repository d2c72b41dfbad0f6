package gatewayapi

import (
	"slices"
	"strings"
)

// AttributeKey returns the key with which a client selects proxies by the attribute key in the
// gateway's user name. The result has the prefix "attr." if the gateway would read the plain key as
// something else.
func AttributeKey(key string) string {
	reserved := []string{"session", "ttl", "strict", "target", "wait", "namespace"}
	if slices.Contains(reserved, key) || strings.HasPrefix(key, "attr.") {
		return "attr." + key
	}
	return key
}
