// Package blocks draws conclusions from how a site treats inspected requests. It does no I/O and is
// given the time, so that it can be simulated. Nothing in it is safe for concurrent use.
//
// A status is only a hint: the same 403 or 429 can be a ban, a rate limit, chance or a URL that never
// works. A short pause costs little, so an exit is paused on suspicion. Giving a URL up, learning a
// rate and buying an exit need evidence, which three questions provide:
//
//  1. Is it the URL? If a control request through the same exit works, the exit is not the cause.
//  2. Is it lasting? Otherwise the exit is paused and tested. If it works again, it has met a limit,
//     from which package pace learns a rate (rates.go).
//  3. Is it the address? A lasting rejection bans the exit if other exits are served meanwhile.
//
// The decisions are in the tables of package [rules], so begin with its overview. A [Site] takes
// events (events.go) and returns effects (effects.go). A handler records the event, asks a table with
// a view (views.go), and applies the result. Each threshold has its reason beside its constant.
//
//	rejected.go, controlled.go, served.go   the handlers of the three main events
//	exit.go, group.go                       the phases of an exit, and a group's circuit breaker
//	long_outage.go                          how often a site that is down is tested
//	facts.go, history.go                    what has been learned about the whole site
//	separate.go                             sections and owners that have their own limit
//	replicas.go, shared_pauses.go           what gateways tell each other
//	internal/model                          how signs differ, and the shared thresholds
//	internal/controls                       which URL can be a control
//	internal/urls, internal/logins          URLs that keep failing, and limits on credentials
//	internal/findings                       what the operator is told, and how sure that is
//
// # Words
//
//   - A sign is the form of a rejection, such as 403, a challenge or a timeout (package site).
//   - A control, or control request, is a request that the gateway itself sends for a URL that is
//     expected to work. It shows whether the exit or the rejected URL has caused a rejection.
//   - A check is a series of controls through one exit.
//   - A test is a request or a control that shows whether an exit must still be held back.
//   - A trial shows whether another address helps. It is a request through a blocked group, or the
//     replacement of one exit.
//   - A probe is the operator's health check of a proxy, and never goes to the site.
//
// Two kinds of rejection never get here: a failed connection that package quality puts down to its
// proxy, and the rejection of a small host that has never served a broad crawl (package breadth).
package blocks
