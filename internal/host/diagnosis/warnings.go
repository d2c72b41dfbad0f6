package diagnosis

import (
	"fmt"
	"regexp"
	"runtime"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// Warning is a finding which says that the rules probably misjudge a site's pages. Only the user can settle that.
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
	if w.Conclusion == string(gatewayapi.RuleMatchesAll) && strings.HasPrefix(w.Sign, "expect[") {
		return "has served no page with its expected text, and the likely cause is " + w.Sign + " of its Site, which has rejected all " + responses
	}
	if w.Conclusion == string(gatewayapi.RuleMatchesAll) {
		return "has served no page, and the likely cause is " + w.Sign + " of its Site, which has rejected all " + responses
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

// Installation says how the user changes a Site.
type Installation uint8

// The installations.
const (
	// Kubernetes is a cluster or epx up.
	Kubernetes Installation = iota
	// Files is epx serve, or epx run with its own gateway.
	Files
)

// InstallationOf takes an installation for one with files unless epx can reach its Kubernetes API.
func InstallationOf(hasKube bool) Installation {
	if hasKube {
		return Kubernetes
	}
	return Files
}

// Remedy says what to do about a Warning, a SharedLimit or a Slowdown. Text ends with a colon if there is a Command, which is quoted for the shell.
type Remedy struct{ Text, Command string }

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

// changeSite completes the sentence that condition begins. It makes change in the Site of f, or else creates a Site with flag.
func changeSite(f client.SiteFinding, in Installation, condition, change, flag string) Remedy {
	if f.Site != "" {
		return editSite(f, in, condition+change)
	}
	name := strings.Trim(notInName.ReplaceAllString(f.Target, "-"), "-")
	command := "epx create site " + name
	if name != f.Target || !strings.Contains(name, ".") {
		command += " --host " + f.Target
	}
	command += " " + flag
	// The crawl would otherwise lose that Site's rate and robots.txt without notice.
	condition = "A new Site replaces any Site for * at this host, so copy that one's settings. " + condition
	return creation(in, condition, command, f.Namespace, name)
}

// creation completes a command that creates the Site with that name, and the sentence that condition begins.
func creation(in Installation, condition, command, namespace, name string) Remedy {
	if in == Files {
		file := "site-" + name + ".yaml"
		return Remedy{condition + "run this, and restart the epx run or epx serve that has the proxies with -f " + file + ":", command + " --dry-run > " + file}
	}
	return Remedy{condition + "run:", command + " --namespace " + namespace}
}

var notInName = regexp.MustCompile(`[^a-z0-9.-]`)

func editSite(f client.SiteFinding, in Installation, change string) Remedy {
	switch {
	case f.Site == "":
		return Remedy{Text: change + " in the Site for every other host."}
	case in == Files:
		return Remedy{Text: change + " in the file with the Site " + f.Site + "."}
	}
	return Remedy{change + " with:", "epx edit site " + f.Site + " --namespace " + f.Namespace}
}

// quoted needs no escapes, because of gatewayapi.IsRuleText and IsHeaderText.
func quoted(text string) string {
	if runtime.GOOS == "windows" {
		return `"` + text + `"`
	}
	return "'" + text + "'"
}
