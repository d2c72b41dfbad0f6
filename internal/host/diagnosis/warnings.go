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
func (w Warning) Behaviour() string { return ownLine(client.SiteFinding(w)) }

// Remedy returns the remedy for that installation.
func (w Warning) Remedy(in Installation) Remedy {
	f := client.SiteFinding(w)
	return meaningOf(f).remedy(f, in)
}

func recentResponses(f client.SiteFinding) string {
	return counted(f.Responses, "response", "responses") + " in the last " + span(f.Seconds)
}

func ruleMatchesAll(_ describer, f client.SiteFinding) clause {
	if !site.IsExpectation(f.Sign) {
		return clause{claim: "has served no page, and the likely cause is " + f.Sign +
			" of its Site, which has rejected all " + recentResponses(f)}
	}

	var example string
	if f.Title != "" {
		example = fmt.Sprintf(", such as the page with the title %q", site.CleanTitle(f.Title))
	}
	return clause{claim: "serves no page with its expected text, and the likely cause is " +
		f.Sign + " of its Site, which has rejected " + recentResponses(f) + example}
}

func correctRule(f client.SiteFinding, in Installation) Remedy {
	return editSite(f, in, "Unless the site really blocks every exit, correct "+f.Sign)
}

func unknownPage(_ describer, f client.SiteFinding) clause {
	what := "page"
	switch {
	case f.Redirect:
		what = "redirect"
	case f.Title != "":
		what = fmt.Sprintf("page with the title %q", site.CleanTitle(f.Title))
	}
	return clause{claim: "probably sends a block that no rule recognizes: " + recentResponses(f) +
		" were the same " + what + note(f.Sign)}
}

func recognizePage(f client.SiteFinding, in Installation) Remedy {
	var flag, change, hint string
	switch hasText := gatewayapi.IsRuleText(f.RuleText); {
	case hasText && f.Redirect:
		flag = "--banned-header " + quoted("Location:"+f.RuleText)
		change = "add the rule {match: {header: {name: Location, contains: '" + f.RuleText + "'}}, result: banned}"
	case hasText:
		flag = "--banned-text " + quoted(f.RuleText)
		change = "add the rule {match: {bodyContains: '" + f.RuleText + "'}, result: banned}"
	case f.Redirect:
		flag = "--banned-status " + notInName.ReplaceAllString(f.Sign, "")
		change = "add the rule {match: {status: [" + f.Sign + "]}, result: banned}"
		hint = " and no good URL has that status"
	default:
		flag = "--expect TEXT"
		change = "add {text: TEXT} to spec.expect"
		hint = " and every good page has some TEXT"
	}
	return changeSite(f, in, "If that is a block"+hint+", ", change, flag)
}

// quoted needs no escapes, because of gatewayapi.IsRuleText and IsHeaderText.
func quoted(text string) string {
	if runtime.GOOS == "windows" {
		return `"` + text + `"`
	}
	return "'" + text + "'"
}
