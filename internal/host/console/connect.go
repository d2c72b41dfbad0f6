package console

import (
	"cmp"
	"io"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"text/template"

	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/diagnosis"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

const (
	// passwordMark stands for the password in a snippet until the script has fetched it. No valid
	// input contains a space.
	passwordMark = "GATEWAY PASSWORD"
	// caFile is the name under which the CA is downloaded, and by which the snippets read it.
	caFile = "egress-ca.pem"
	// These bound the choices of the form.
	maxKeys, maxValues = 12, 100
)

// Snippets get pasted into a shell, and a link can fill in the form. No input may therefore contain
// a quote, a backslash or a space.
var safeURL = regexp.MustCompile(`^https?://[A-Za-z0-9._~:/?&=%+,\[\]-]{1,200}$`)

var snippets = sync.OnceValue(func() *template.Template {
	return template.Must(template.ParseFS(files, "templates/snippets.txt"))
})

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

	choices := choicesOf(v, proxies)
	code := snippet{user: []string{access.Username}}
	for _, c := range choices {
		if c.Chosen != "" {
			code.add(gatewayapi.AttributeKey(c.Key)+"="+c.Chosen, "--attr "+c.Key+"="+c.Chosen)
		}
	}

	if v.Namespace != "" {
		code.add("namespace="+v.Namespace, "--namespace "+v.Namespace)
	}
	var problems []string
	inspection := v.Query.Get("inspection")
	if inspection == client.Inspect || inspection == client.Mirror {
		code.add(inspection, "--"+inspection)
		code.ca = caFile
	}

	if code.ca != "" && access.CACertificate == "" {
		problems = append(problems,
			"The operator has no CA, so inspection is off. Set the Helm value inspection.enabled.")
	}

	if session := v.Query.Get("session"); gatewayapi.ValidSession(session) {
		code.add("session="+session, "--session="+session)
	} else if session != "" {
		problems = append(problems, "The session must be 1 to 64 letters, digits or characters of ._~-")
	}

	site := cmp.Or(v.Query.Get("url"), "https://example.com/")
	if !safeURL.MatchString(site) {
		site, problems = "https://example.com/", append(problems,
			"The URL must start with http:// or https:// and contain no quotes or spaces.")
	}

	invalid := len(problems) > 0
	if !safeURL.MatchString(access.URL) {
		access.URL, problems = "http://GATEWAY:3128", append(problems,
			"The operator has no --gateway-url. Replace GATEWAY with the gateway's address.")
	}

	clients := []string{"curl", "Python", "Scrapy", "Go", "Playwright", "Puppeteer", "Crawlee"}
	chosen := clients[max(0, slices.Index(clients, v.Query.Get("client")))]
	matches, cooling := matching(v, proxies, choices, site)
	return map[string]any{
		"Choices": choices, "Matching": matches, "Cooling": cooling, "Invalid": invalid,
		"Problems": problems, "Clients": clients, "Client": chosen,
		"Snippet": code.parts(chosen, access.URL, site), "Inspection": inspection,
		"HasCA": access.CACertificate != "", "CAFile": caFile,
	}
}

// downloadCA serves the certificates that a client must trust under inspection. They are not secret.
func (c *Console) downloadCA(w http.ResponseWriter, r *http.Request) {
	access, err := c.o.API.Access(r.Context())
	switch {
	case err != nil:
		http.Error(w, "The CA cannot be read: "+err.Error(), http.StatusBadGateway)
	case access.CACertificate == "":
		http.Error(w, "The operator has no CA.", http.StatusNotFound)
	default:
		w.Header().Set("Content-Type", "application/x-pem-file")
		w.Header().Set("Content-Disposition", "attachment; filename="+caFile)
		_, _ = io.WriteString(w, access.CACertificate)
	}
}

// choicesOf offers the attributes and choices that proxies have. It keeps a chosen one that none
// has, because dropping it would widen the selection. Only keys and values with the shape of labels
// pass, so the query cannot add other text to a snippet.
func choicesOf(v *view, proxies []client.Proxy) (choices []choice) {
	all := map[string]map[string]bool{}
	add := func(key, value string) {
		if all[key] == nil {
			all[key] = map[string]bool{}
		}
		all[key][value] = true
	}

	for i := range proxies {
		for key, value := range proxies[i].Attributes {
			add(key, value)
		}
		for _, country := range diagnosis.Countries(&proxies[i]) {
			add(policy.Country, country)
		}

		for key, values := range selectable(&proxies[i]) {
			for _, value := range values {
				add(key, value)
			}
		}
	}

	for name := range v.Query {
		if key, ok := strings.CutPrefix(name, "attr."); ok && usableValue(v.Query.Get(name)) {
			add(key, v.Query.Get(name))
		}
	}

	for _, key := range slices.Sorted(maps.Keys(all)) {
		values := slices.Sorted(maps.Keys(all[key]))
		c := choice{Key: key, Values: slices.DeleteFunc(values[:min(len(values), maxValues)], func(value string) bool {
			return !usableValue(value)
		})}
		if chosen := v.Query.Get("attr." + key); usableValue(chosen) {
			if c.Chosen = chosen; !slices.Contains(c.Values, chosen) {
				c.Values = append(c.Values, chosen)
			}
		}

		if validation.IsQualifiedName(key) == nil && (len(choices) < maxKeys || c.Chosen != "") {
			choices = append(choices, c)
		}
	}
	return choices
}

func usableValue(value string) bool { return value != "" && validation.IsValidLabelValue(value) == nil }

// matching counts the available proxies that have the chosen attributes, and how many of those are
// in cooldown for site.
func matching(v *view, proxies []client.Proxy, choices []choice, site string) (n, cooling int) {
	host, cold := "", map[[2]string]bool{}
	if u, err := url.Parse(site); err == nil {
		host = strings.ToLower(u.Hostname())
	}

	for _, cd := range fromAPI(v, v.c.feeds.cooldowns) {
		if (policy.Target{Host: host}).CoveredBy(cd.Target) {
			cold[[2]string{cd.Namespace, cd.Name}] = true
		}
	}

	for i := range proxies {
		p := &proxies[i]
		if p.Unavailable == "" && !slices.ContainsFunc(choices, func(c choice) bool {
			return c.Chosen != "" && !satisfies(p, c.Key, c.Chosen)
		}) {
			if n++; cold[[2]string{p.Namespace, p.Name}] {
				cooling++
			}
		}
	}
	return n, cooling
}

// snippet has what the form has chosen, both as the parts of a user name and as flags of epx run.
type snippet struct {
	user, flags []string
	// ca is the file to trust, or empty without inspection.
	ca string
}

func (s *snippet) add(parameter, flag string) {
	s.user = append(s.user, parameter)
	s.flags = append(s.flags, flag)
}

// parts returns the code for a client, split where the password belongs. Chromium cannot be given a CA
// as a file, so the code for an inspected browser leaves the proxy to epx run, and has no password.
func (s *snippet) parts(name, gateway, site string) []string {
	user := strings.Join(s.user, ",")
	scheme, host, _ := strings.Cut(gateway, "://")
	var code strings.Builder
	_ = snippets().ExecuteTemplate(&code, name, map[string]string{ // it fails only for an unknown name
		"Gateway": gateway, "User": user, "Password": passwordMark, "Site": site,
		"CA": s.ca, "Flags": strings.Join(s.flags, " "),
		"Proxy": scheme + "://" + url.User(user).String() + ":" + passwordMark + "@" + host,
	})
	return strings.Split(code.String(), passwordMark)
}

// satisfies reports whether the selector key=value matches p, by an attribute, a choice or the
// observed country.
func satisfies(p *client.Proxy, key, value string) bool {
	return policy.Filter{Selector: map[string]string{key: value}}.Matches(p.Namespace,
		p.Attributes, selectable(p), p.ObservedCountry)
}
