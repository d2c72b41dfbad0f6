package gatewayapi

import (
	"slices"
	"strings"
)

// AttributeKey returns how a client must write the attribute key in its user name for the gateway,
// to select proxies by that attribute. The result has the prefix "attr." if the gateway would read
// the plain key as something else.
func AttributeKey(key string) string {
	reserved := []string{"session", "ttl", "strict", "target", "wait", "namespace"}
	if slices.Contains(reserved, key) || strings.HasPrefix(key, "attr.") {
		return "attr." + key
	}
	return key
}
