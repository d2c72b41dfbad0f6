package gatewayapi

// MaxStandings bounds the names of proxies in RecentResponse.Standings, for all hosts together.
const MaxStandings = 10_000

// EveryHost stands in RecentQuery.Hosts and RecentResponse.Standings for what holds at every host.
const EveryHost = ""

// Standing says that some available proxies are not open for the requests to a host, and why.
type Standing struct {
	// Proxies are namespace/name.
	Proxies []string  `json:"proxies"`
	Access  Access    `json:"access"`
	Cause   SkipCause `json:"cause"`
	// Left is the rest of a wait that the site has stated, or 0.
	Left Millis `json:"left,omitzero"`
	// Budget is the namespace/name of the Budget that has stopped the proxies.
	Budget string `json:"budget,omitzero"`
	// Principals are those for which the standing holds. It holds for all if there is none.
	Principals []string `json:"principals,omitempty"`
	// OpenToOthers says that another principal that crawls the host can use the proxies.
	OpenToOthers bool `json:"openToOthers,omitzero"`
}

// Access says how far a request may use an exit. The empty value is an open exit.
type Access string

const (
	// LastChoice lets a request use the exit only if no other exit of its tier is open.
	LastChoice Access = "last_choice"
	// InCooldown keeps requests from the exit until a time, or until a test request has got a page.
	InCooldown Access = "cooldown"
	// Excluded keeps the request from the exit, whatever the site does.
	Excluded Access = "excluded"
)

// Severity is 0 for an open exit, and grows as fewer requests may use it.
func (a Access) Severity() int {
	switch a {
	case LastChoice:
		return 1
	case InCooldown:
		return 2
	case Excluded:
		return 3
	}
	return 0
}

// SkipCause says why a request would skip an available proxy.
type SkipCause string

// These are the causes for which a request would skip a proxy.
const (
	SkipsForTier     SkipCause = "tier"
	SkipsForBudget   SkipCause = "budget"
	SkipsForCooldown SkipCause = "cooldown"
	// SkipsRefused is for an exit or a group that the site refuses.
	SkipsRefused SkipCause = "refused"
	SkipsPaused  SkipCause = "paused"
	SkipsResting SkipCause = "resting"
	// SkipsUntested is for an exit that the site has refused and not served since, and that a request may test now.
	SkipsUntested SkipCause = "untested"
	// SkipsFailing is for a proxy that has just failed, has forged a certificate, or has got a wrong page.
	SkipsFailing SkipCause = "failing"
)
