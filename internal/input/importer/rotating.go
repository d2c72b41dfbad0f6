package importer

import (
	"fmt"
	"regexp"

	"github.com/egress-proxies/egress-proxies-operator/internal/input/proxylist"
)

const (
	// fewestSessions and fewestPorts are the sizes from which a list looks like one endpoint. A
	// small server also has a few ports.
	fewestSessions = 3
	fewestPorts    = 10
)

// sessionID matches a parameter such as -session-a1, _hardsession-a1, ;sessid.a1 or -sid-1, and a
// number at the end of the user name.
var sessionID = regexp.MustCompile(`(?i)(?:^|[-_,;:])(?:(?:hard)?sess(?:ion)?(?:_?id)?|sid)[-_.=][a-z0-9_]+|-[0-9]+:`)

// rotatingNotice returns a notice if the entries include many exits of one rotating endpoint, and
// "" otherwise. It has nothing of the credentials.
func rotatingNotice(entries []proxylist.Entry) string {
	type account struct {
		endpoint
		login string
	}

	sessions := map[account]int{}
	ports := map[account]int{}
	var mostSessions, mostPorts int
	for _, e := range entries {
		login := e.Username + ":" + e.Password
		// An ID differs from entry to entry, so the rest of the login shows the account.
		if rest := sessionID.ReplaceAllString(login, ""); rest != login {
			key := account{endpoint{e.Scheme, e.Host, e.Port}, rest}
			sessions[key]++
			mostSessions = max(mostSessions, sessions[key])
		}

		key := account{endpoint{scheme: e.Scheme, host: e.Host}, login}
		ports[key]++
		mostPorts = max(mostPorts, ports[key])
	}

	const advice = "Each is imported as a Proxy with a fixed exit. If the vendor rotates them, use epx create vendor%s instead, " +
		"which replaces a banned or expired exit by itself."
	switch {
	case mostSessions >= fewestSessions:
		return fmt.Sprintf("%d entries are one endpoint with different session IDs. "+advice, mostSessions, "")
	case mostPorts >= fewestPorts:
		return fmt.Sprintf("%d entries are one host with different ports. "+advice, mostPorts, " with --ports")
	}
	return ""
}
