package gatewayapi

import "regexp"

// Page describes the response of UnknownPage. A site has written its texts, so only the finding's principal and observers may see them.
type Page struct {
	Title    string `json:"title,omitzero"`
	Redirect bool   `json:"redirect,omitzero"`
	// RuleText is a part of the body, or of a redirect's Location, by which a rule can tell the response from good ones. It can be empty.
	RuleText string `json:"ruleText,omitzero"`
}

var ruleText = regexp.MustCompile(`^[\pL</][\pL\pN <>/.,:?!_-]+$`)

// maxRuleText is in characters. As a part of the expression, it would take megabytes.
const maxRuleText = 120

// IsRuleText reports whether text can be a Page.RuleText. Users paste that into a shell or a manifest, so it has no character that could
// end a quoted word there.
func IsRuleText(text string) bool {
	return len([]rune(text)) <= maxRuleText && ruleText.MatchString(text)
}

var headerText = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9-]{0,39}(:[A-Za-z0-9][A-Za-z0-9 ./_-]{0,39})?$`)

// IsHeaderText reports whether text can be a Finding.Header. Like a RuleText, it is safe within quotes.
func IsHeaderText(text string) bool { return headerText.MatchString(text) }
