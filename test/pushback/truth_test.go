package pushback_test

import (
	"fmt"
	"slices"
)

// These are the signs of a rejection that are not a status. A gateway has several names for a
// failed connection, but they all mean the same to a user.
const noResponse, challengePage = "no response", "challenge"

// truth is what a generated host really does. Each field for a behaviour has the sign with which
// the host rejects, or is empty if the host lacks that behaviour.
type truth struct {
	limit string
	// key is what the limit counts by, and section the prefix of the paths that it covers.
	key, section string
	// ban is for addresses that are rejected permanently, from the start or after some pages.
	ban string
	// bansAll says that every address is banned sooner or later.
	bansAll bool
	// badURLs is for pages that nobody gets, and frontPage for / if that is such a page.
	badURLs, frontPage string
	noise              string
	// outage is for a time in which nobody gets a page, and hopeless for a host that never serves one.
	outage, hopeless string
	// lacksControl says that the requests have cookies or personal data, so the gateway may have no
	// page to fetch again as a test of an exit. Advice to set controlPath is then justified.
	lacksControl bool
}

// truths has the hosts of a world. A host that is missing serves every request.
type truths map[string]truth

func signOf(r *rejection) string {
	switch {
	case r == nil:
		return ""
	case r == challenge:
		return challengePage
	case r.status == 0:
		return noResponse
	}
	return fmt.Sprint(r.status)
}

func (g *traits) truths() truths {
	main := truth{ban: signOf(g.ban), bansAll: g.ban != nil, frontPage: signOf(g.frontPage), lacksControl: g.personalize != nil || g.cookies}

	if g.key != byNothing {
		main.limit = signOf(status(g.status))
		main.key = g.key
		main.section = g.section
	}
	if len(g.dead) > 0 {
		main.ban = signOf(status(g.deadStatus))
	}
	if len(g.bad) > 0 {
		main.badURLs = signOf(status(g.badStatus))
	}
	if g.noise > 0 {
		main.noise = signOf(status(g.noiseStatus))
	}

	all := truths{mainHost: main}
	for host, r := range g.otherHosts {
		all[host] = truth{hopeless: signOf(r)}
	}
	return all
}

// isAmong reports whether the sign that a sentence names is one of causes. A sentence without a
// sign is true of any cause that exists.
func isAmong(sign string, causes ...string) bool {
	return slices.ContainsFunc(causes, func(cause string) bool {
		if sign == "" {
			return cause != ""
		}
		return cause == sign
	})
}
