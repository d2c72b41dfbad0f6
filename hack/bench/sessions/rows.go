package main

import (
	"cmp"

	"github.com/egress-proxies/egress-proxies-operator/test/flakyproxy"
)

// kind is the client of a row, and how it uses the gateway.
type kind string

const (
	// browser is Chromium behind --mirror.
	browser kind = "browser"
	// inspected is a script that keeps its connection, behind --inspect.
	inspected kind = "logins"
	// tunnels is a script that opens an uninspected tunnel for each page.
	tunnels kind = "tunnels"
)

// row is one comparison.
type row struct {
	name    string
	kind    kind
	profile flakyproxy.Profile
	// samples is the number of logins or loads, which the clients share among them.
	samples, clients int
}

// rows begins with the rows that take longest.
func rows() []row {
	// Logins cost little CPU time, so there can be enough of them to keep chance small beside the bound.
	const logins, scripts, loads = 120, 24, 60
	all := []row{
		// Many of the peer's loads through poor proxies wait for their timeout, so that row needs more contexts to end in time.
		{kind: browser, profile: flakyproxy.Poor(), samples: loads, clients: 10},
		{kind: browser, profile: flakyproxy.Shared(), samples: loads, clients: 3},
		{kind: browser, profile: flakyproxy.Residential(), samples: loads, clients: 3},
	}
	for _, p := range []flakyproxy.Profile{flakyproxy.Poor(), flakyproxy.Shared(), flakyproxy.Residential()} {
		all = append(all, row{kind: tunnels, profile: p, samples: logins, clients: scripts}, row{kind: inspected, profile: p, samples: logins, clients: scripts})
	}
	for i, r := range all {
		all[i].name = "sessions_" + string(r.kind) + "_" + r.profile.Name
		all[i].samples = cmp.Or(*samples, r.samples)
	}
	return all
}

// flags returns those of epx run.
func (k kind) flags() []string {
	return map[kind][]string{browser: {"--mirror"}, inspected: {"--inspect"}}[k]
}
