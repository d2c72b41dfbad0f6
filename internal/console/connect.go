package console

import (
	"cmp"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"text/template"

	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

const (
	// passwordMark stands for the password in a snippet until the script has fetched it. No valid input contains a space.
	passwordMark = "GATEWAY PASSWORD"
	// These bound the choices of the form.
	maxKeys, maxValues = 12, 100
)

// Snippets get pasted into a shell, and a link can fill in the form. No input may therefore contain a quote, a backslash or a space.
var safeURL = regexp.MustCompile(`^https?://[A-Za-z0-9._~:/?&=%+,\[\]-]{1,200}$`)

var snippets = sync.OnceValue(func() *template.Template { return template.Must(template.ParseFS(files, "templates/snippets.txt")) })

// choice is an attribute that can be selected by.
type choice struct {
	Key, Chosen string
	Values      []string
}

func connectPage(v *view) any {
	access, proxies := fromAPI(v, v.c.feeds.access), fromAPI(v, v.c.feeds.proxies)
	if access.Username == "" {
		return nil
	}
	choices, user := choicesOf(v, proxies), []string{access.Username}
	for _, c := range choices {
		if slices.Contains([]string{"session", "ttl", "strict", "target", "wait", "namespace"}, c.Key) || strings.HasPrefix(c.Key, "attr.") {
			c.Key = "attr." + c.Key // the gateway reserves the plain key
		}
		if c.Chosen != "" {
			user = append(user, c.Key+"="+c.Chosen)
		}
	}
	if v.Namespace != "" {
		user = append(user, "namespace="+v.Namespace)
	}
	var problems []string
	if session := v.Query.Get("session"); gatewayapi.ValidSession(session) {
		user = append(user, "session="+session)
	} else if session != "" {
		problems = append(problems, "The session must be 1 to 64 letters, digits or characters of ._~-")
	}
	site := cmp.Or(v.Query.Get("url"), "https://example.com/")
	if !safeURL.MatchString(site) {
		site, problems = "https://example.com/", append(problems, "The URL must start with http:// or https:// and contain no quotes or spaces.")
	}
	if !safeURL.MatchString(access.URL) {
		access.URL, problems = "http://GATEWAY:3128", append(problems, "The operator has no --gateway-url. Replace GATEWAY with the gateway's address.")
	}
	clients := []string{"curl", "Python", "Scrapy", "Go", "Playwright", "Puppeteer", "Crawlee"}
	chosen := clients[max(0, slices.Index(clients, v.Query.Get("client")))]
	return map[string]any{
		"Choices": choices, "Matching": matching(proxies, choices), "Problems": problems, "Clients": clients, "Client": chosen,
		"Snippet": snippet(chosen, access.URL, strings.Join(user, ","), site),
	}
}

// choicesOf offers only attributes that proxies have, so the query cannot add text of its own.
func choicesOf(v *view, proxies []client.Proxy) (choices []choice) {
	all := map[string]map[string]bool{}
	for i := range proxies {
		for key, value := range proxies[i].Attributes {
			if all[key] == nil {
				all[key] = map[string]bool{}
			}
			all[key][value] = true
		}
	}
	for _, key := range slices.Sorted(maps.Keys(all)) {
		if len(choices) == maxKeys || validation.IsQualifiedName(key) != nil {
			continue
		}
		values := slices.Sorted(maps.Keys(all[key]))
		c := choice{Key: key, Values: slices.DeleteFunc(values[:min(len(values), maxValues)], func(value string) bool {
			return value == "" || validation.IsValidLabelValue(value) != nil
		})}
		if chosen := v.Query.Get("attr." + key); slices.Contains(c.Values, chosen) {
			c.Chosen = chosen
		}
		choices = append(choices, c)
	}
	return choices
}

// matching counts the available proxies that have the chosen attributes.
func matching(proxies []client.Proxy, choices []choice) (n int) {
	for i := range proxies {
		p := &proxies[i]
		if p.Unavailable == "" && !slices.ContainsFunc(choices, func(c choice) bool { return c.Chosen != "" && p.Attributes[c.Key] != c.Chosen }) {
			n++
		}
	}
	return n
}

// snippet returns the code for a client, split where the password belongs.
func snippet(name, gateway, user, site string) []string {
	scheme, host, _ := strings.Cut(gateway, "://")
	var code strings.Builder
	_ = snippets().ExecuteTemplate(&code, name, map[string]string{ // it fails only for an unknown name
		"Gateway": gateway, "User": user, "Password": passwordMark, "Site": site,
		"Proxy": scheme + "://" + url.User(user).String() + ":" + passwordMark + "@" + host,
	})
	return strings.Split(code.String(), passwordMark)
}
