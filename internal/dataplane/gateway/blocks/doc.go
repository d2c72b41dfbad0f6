// Package blocks draws conclusions from how a site treats inspected requests. It does no I/O and is given the time, so that it can be
// simulated. Nothing in it is safe for concurrent use. The responses that count as rejections are listed in package site (builtin.go).
//
// A Site (site.go) takes events (events.go) and returns effects (effects.go). A Table (table.go) holds a bounded number of Sites.
// An observation (observation.go) applies one event: it feeds the pure state machines, and stores their next states. It asks a judge
// (approach.go, judgement.go) about the client's request, and a rateLearner (rates.go) about limits.
//
// A status is only a hint: the same 403 or 429 can be a ban, a rate limit, chance or a URL that never works. A short pause costs little, so
// an exit is paused on suspicion. Giving a URL back, learning a rate and buying an exit need evidence. Every sign gets the same three
// questions, and signs differ only in the table of signs.go.
//
//  1. Is it the URL? An Inquiry (inquiry.go) sends a control request (control.go) through the same exit, unless a cheaper
//     approach (approach.go) will do. If that is normal, the URL, the request's credentials (login.go) or chance is to blame.
//  2. Is it lasting? Otherwise the exit is paused, and tested after growing times (exit.go). If it works again, the rejection was a limit,
//     from which a rate is learned (rates.go).
//  3. Is it the address? A lasting rejection bans the exit if others are served meanwhile. purchase.go alone decides that.
//
// Each exit is in one phase for each site. A normal response leads back to working from all of them.
//
//	untried ─┬─ first rejection ──> suspected ── second rejection ──┐
//	working ─┤                                                      v
//	         ├─ refusal ──────────────────────────────────────> confirming ── control shows nothing ──> suspected
//	         │                                                      │
//	         │                                             control is rejected
//	         │                          ┌───────────────────────────┼───────────────────────┐
//	         │                          v                           v                       v
//	         └─ known limit ───────> paused <── group is served ── setAside              banned
//	                                  │   ^                     (never worked)              ^
//	                                  ├───┘ test is rejected                                │
//	                                  └──── lasting, and the address is the cause ──────────┘
//
// Each group of exits has a circuit breaker (group.go). What has been learned about the site as a whole is in facts.go and history.go, and
// findings.go puts it into words for the operator.
//
// # Rules and thresholds
//
// Is it the URL? If in doubt, the gateway sends a control request through the same exit, without cookies and authorization. It fetches the
// Site's controlPath, or else a recent page of the same principal or /, with a random parameter _ to bypass caches. Where traffic has a price,
// it tries HEAD first.
//
//   - If the control works, the request gets maxTries tries, or two if the URL is forbidden, and more while the site rejects many working URLs.
//     Cached responses and static files do not count, because banned addresses often get those.
//   - If several URLs with the same cookies or authorization are rejected, only those requests are paused and paced.
//   - If the control is rejected, the exit is to blame. If no control request is possible, that takes ten different rejected URLs. Such tries
//     do not count against maxTries.
//
// Is it lasting? The exit is paused until the end that the site states, for at most a day, or else tested after 0.25, 1, 4 and 11 seconds, and
// at least every five minutes. If it works again, the gateway learns a rate. A stated end bans nothing until it has twice proved false, and one
// request tests it every five minutes.
//
// Is it the address? A lasting rejection bans the exit if others are served meanwhile. After a recent limit, it must last at least a minute.
//
//   - If all exits are rejected together, a pool replaces one as a trial, at most once in ten minutes.
//   - For an hour after a ban, the same refusal or firewall bans without waiting. So does a Site's rule, and any refusal of a rotating vendor.
//   - While requests wait, a banned exit is tested every 15 to 120 seconds. Its cooldown ends if it works, unless the Site sets cooldown.
//
// If a crawl sends only POSTs, the gateway fetches / every five minutes to have a page for control requests. If / does not work, three different
// POSTs that are refused in a row pause the exit.
//
// If a site refuses a whole group, replacing its exits would only cost money:
//
//   - A refused exit that has never worked is set aside for a minute, and banned only once another exit of its group works.
//   - A group is blocked when all its exits, or three in a row, are set aside. That takes ten if it has worked before or is a rotating vendor.
//   - One request tries a blocked group after a minute, and at doubling intervals up to an hour. If no other group is left, a failed trial bans
//     its exit, so that the next has a new address.
//   - If every group is blocked, a request waits for the next trial. If that comes after its wait, the request is sent once without retries.
//   - Uninspected tunnels and leases skip a blocked group only if another is usable.
package blocks
