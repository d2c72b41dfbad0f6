package vendors

import (
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/preset"
)

var (
	// templateParameter finds the names of the parameters in a template without brackets, such as
	// "sessid-".
	templateParameter = regexp.MustCompile(`[-_,;]([A-Za-z]{2,}[-_.=])[{0-9]`)
	optionalPart      = regexp.MustCompile(`\[[^]]*]`)
)

// limits returns what the preset's vendor forbids. A template from a flag may be for another of its
// products, so it lifts them.
func (o *CreateOptions) limits() *preset.Limits {
	p, err := presetNamed(o.preset)
	if err != nil || o.rotating.Username != "" || o.rotating.Password != "" {
		return &preset.Limits{}
	}
	return &p.Limits
}

// checkPlaceholders rejects a flag that describes a placeholder which the templates of r lack.
func (o *CreateOptions) checkPlaceholders(r *v1alpha1.Rotating) error {
	templates := r.Username + r.Password
	if templates == "" && o.preset == "" && (len(r.Choices) > 0 || r.ID != nil) {
		return exit.Usagef("--choice, --id-length and --id-letters need --preset, --username-template or --password-template")
	}
	if templates == "" && r.ID != nil {
		return exit.Usagef("--id-length and --id-letters cannot be used, because the preset %s sends no ID", o.preset)
	}

	for _, key := range slices.Sorted(maps.Keys(r.Choices)) {
		switch {
		case strings.Contains(templates, "{"+key+"}"), strings.Contains(templates, "{"+key+":"):
		case o.rotating.Username+o.rotating.Password == "":
			return exit.Usagef("--choice: the preset %s has no choice %q; epx get presets %[1]s shows its templates",
				o.preset, key)
		default:
			return exit.Usagef("--choice: no template has the placeholder %q", "{"+key+"}")
		}
	}
	return nil
}

// checkParameters rejects credentials that have a parameter which the templates always add. It
// warns of one that they add only if a client selects it, because such credentials work until then.
func (o *CreateOptions) checkParameters(notes io.Writer, username, password string, r *v1alpha1.Rotating) error {
	for _, part := range []struct{ value, template string }{{username, r.Username}, {password, r.Password}} {
		if name := repeatedParameter(part.value, optionalPart.ReplaceAllString(part.template, "")); name != "" {
			return fmt.Errorf("the credentials have the parameter %q, which the template adds; give those of the account, without parameters", name)
		}

		if name := repeatedParameter(part.value,
			strings.NewReplacer("[", "", "]", "").Replace(part.template)); name != "" {
			fmt.Fprintf(notes,
				"Warning: the credentials have the parameter %q, which the template adds again if a client selects it.\n",
				name)
		}
	}
	return o.limits().CheckUsername(username)
}

// repeatedParameter returns the name of a parameter that both value and template have, or "".
func repeatedParameter(value, template string) string {
	for _, m := range templateParameter.FindAllStringSubmatch(template, -1) {
		if regexp.MustCompile(`[-_,;]` + regexp.QuoteMeta(m[1])).MatchString(value) {
			return m[1]
		}
	}
	return ""
}
