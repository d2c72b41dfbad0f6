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

// rows begins with the rows that take longest, and ends with those whose times a busy CPU would
// distort most.
func rows() []row {
	// Logins cost less CPU time than loads, so there can be more of them, which reduces the noise.
	const logins, scripts, loads = 120, 24, 60
	// Many loads through poor proxies wait for their timeout, so that row needs more contexts to
	// end in time.
	all := []row{{kind: browser, profile: flakyproxy.Poor(), samples: loads, clients: 10}}

	for _, k := range []kind{tunnels, inspected} {
		for _, p := range []flakyproxy.Profile{flakyproxy.Poor(), flakyproxy.Shared(), flakyproxy.Residential()} {
			all = append(all, row{kind: k, profile: p, samples: logins, clients: scripts})
		}
	}
	for _, p := range []flakyproxy.Profile{flakyproxy.Shared(), flakyproxy.Residential()} {
		all = append(all, row{kind: browser, profile: p, samples: loads, clients: 3})
	}

	for i, r := range all {
		all[i].name = "sessions_" + string(r.kind) + "_" + r.profile.Name
		all[i].samples = cmp.Or(*samples, r.samples)
	}
	return all
}

// flags returns the flags for epx run.
func (k kind) flags() []string {
	return map[kind][]string{browser: {"--mirror"}, inspected: {"--inspect"}}[k]
}
