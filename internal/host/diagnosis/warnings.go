package diagnosis

import (
	"fmt"
	"runtime"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// Warning is a finding which says that the rules probably misjudge a site's pages. Only the user
// can settle that.
type Warning client.SiteFinding

// Warnings returns those among findings.
func Warnings(findings []client.SiteFinding) (warnings []Warning) {
	for _, f := range findings {
		if gatewayapi.Conclusion(f.Conclusion).IsWarning() {
			warnings = append(warnings, Warning(f))
		}
	}
	return warnings
}

// Behaviour is as in Site.
func (w Warning) Behaviour() string {
	responses := counted(w.Responses, "response", "responses") + " in the last " + span(w.Seconds)
	if w.Conclusion == string(gatewayapi.RuleMatchesAll) && site.IsExpectation(w.Sign) {
		var example string
		if w.Title != "" {
			example = fmt.Sprintf(", such as the page with the title %q", site.CleanTitle(w.Title))
		}
		return "serves no page with its expected text, and the likely cause is " +
			w.Sign + " of its Site, which has rejected " + responses + example
	}
	if w.Conclusion == string(gatewayapi.RuleMatchesAll) {
		return "has served no page, and the likely cause is " + w.Sign +
			" of its Site, which has rejected all " + responses
	}

	what := "page"
	switch {
	case w.Redirect:
		what = "redirect"
	case w.Title != "":
		what = fmt.Sprintf("page with the title %q", site.CleanTitle(w.Title))
	}
	return "probably sends a block that no rule recognizes: " + responses + " were the same " + what + note(w.Sign)
}

// Remedy returns the remedy for that installation.
func (w Warning) Remedy(in Installation) Remedy {
	if w.Conclusion == string(gatewayapi.RuleMatchesAll) {
		return editSite(client.SiteFinding(w), in, "Unless the site really blocks every exit, correct "+w.Sign)
	}

	var flag, change, hint string
	switch hasText := gatewayapi.IsRuleText(w.RuleText); {
	case hasText && w.Redirect:
		flag = "--banned-header " + quoted("Location:"+w.RuleText)
		change = "add the rule {match: {header: {name: Location, contains: '" + w.RuleText + "'}}, result: banned}"
	case hasText:
		flag = "--banned-text " + quoted(w.RuleText)
		change = "add the rule {match: {bodyContains: '" + w.RuleText + "'}, result: banned}"
	case w.Redirect:
		flag = "--banned-status " + notInName.ReplaceAllString(w.Sign, "")
		change = "add the rule {match: {status: [" + w.Sign + "]}, result: banned}"
		hint = " and no good URL has that status"
	default:
		flag = "--expect TEXT"
		change = "add {text: TEXT} to spec.expect"
		hint = " and every good page has some TEXT"
	}
	return changeSite(client.SiteFinding(w), in, "If that is a block"+hint+", ", change, flag)
}

// quoted needs no escapes, because of gatewayapi.IsRuleText and IsHeaderText.
func quoted(text string) string {
	if runtime.GOOS == "windows" {
		return `"` + text + `"`
	}
	return "'" + text + "'"
}
