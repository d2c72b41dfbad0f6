package diagnosis

import (
	"net/url"
	"regexp"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

var plainURL = regexp.MustCompile(`^[\w.:-]+/[\w/.~%@=+-]*$`)

// IsPlainURL reports whether the host and the path of u need no quotes in a shell or in YAML.
func IsPlainURL(u *url.URL) bool { return plainURL.MatchString(u.Hostname() + u.EscapedPath()) }

// AcceptUnauthorized makes a 401 for the paths a page. where names the host, its namespace and its
// Site. The host and the paths must be those of plain URLs.
func AcceptUnauthorized(where client.SiteFinding, in Installation, paths []string) Remedy {
	rules := make([]string, len(paths))
	for i, path := range paths {
		rules[i] = "the rule {match: {status: [401], pathPrefix: " + path + "}, result: ok}"
	}
	condition := "A 401 asks for a login. If you expect it from those URLs of " + where.Target + ", "
	return changeSite(where, in, condition, "add "+strings.Join(rules, " and "),
		"--unauthorized-path "+strings.Join(paths, ","))
}
