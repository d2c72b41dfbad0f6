package gatewayapi

import "regexp"

// Page describes a suspected block page that no rule recognizes, for a finding with the conclusion
// UnknownPage. With RuleMatchesAll, it can have the title of a page without its expected text. Its texts
// come from a site, so only the finding's principal and observers may see them.
type Page struct {
	Title    string `json:"title,omitzero"`
	Redirect bool   `json:"redirect,omitzero"`
	// RuleText is a part of the body, or of a redirect's Location, by which a rule can tell the
	// response from good responses. It can be empty.
	RuleText string `json:"ruleText,omitzero"`
}

var ruleText = regexp.MustCompile(`^[\pL</][\pL\pN <>/.,:?!_-]+$`)

// maxRuleText is the largest length of a Page.RuleText, in characters. It is checked separately,
// because as a part of the regular expression it would take megabytes.
const maxRuleText = 120

// IsRuleText reports whether text can be a Page.RuleText. Users paste such a text into a shell or a
// manifest, so it must have no character that could end a quoted word there.
func IsRuleText(text string) bool {
	return len([]rune(text)) <= maxRuleText && ruleText.MatchString(text)
}

var headerText = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9-]{0,39}(:[A-Za-z0-9][A-Za-z0-9 ./_-]{0,39})?$`)

// IsHeaderText reports whether text can be a Finding.Header. Like a RuleText, it is safe within quotes.
func IsHeaderText(text string) bool { return headerText.MatchString(text) }
