package attention

import (
	"net/url"
	"regexp"
	"strings"
)

// discordLength keeps a message within Discord's limit of 2,000 characters. It counts bytes.
const discordLength = 1990

var (
	// plainText defuses the markup with which chat services mention people and hide links.
	plainText = strings.NewReplacer("<", "‹", ">", "›", "@", "(at)", "](", "] (")
	// discordURL matches the host and the path of Discord's plain webhooks. With /slack appended,
	// they take Slack's format.
	discordURL = regexp.MustCompile(`(?i)^(\w+\.)?discord(app)?\.com/api/(v\d+/)?webhooks/[^/]+/[^/]+/?$`)
)

// bodyFor returns the JSON object of a message to target. It has one field, because some chat
// services reject those that they do not know.
func bodyFor(target *url.URL, text string) map[string]string {
	text = plainText.Replace(text)
	if !discordURL.MatchString(target.Hostname() + target.Path) {
		return map[string]string{"text": text}
	}
	if len(text) > discordLength {
		text = strings.ToValidUTF8(text[:discordLength], "") + "…"
	}
	return map[string]string{"content": text}
}
