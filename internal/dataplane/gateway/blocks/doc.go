// Package blocks draws conclusions from how a site treats inspected requests. It does no I/O and is given the time, so that it can be
// simulated. Nothing in it is safe for concurrent use. The responses that count as rejections are listed in package site (builtin.go).
//
// A Site (site.go) takes events and returns effects (events.go). A Table (table.go) holds a bounded number of Sites.
// An observation (observation.go) applies one event: it feeds the pure state machines, and stores their next states. It asks a judge
// (judge.go) about the client's request, and a rateLearner (rates.go) about limits.
//
// A status is only a hint: the same 403 or 429 can be a ban, a rate limit, chance or a URL that never works. A short pause costs little, so
// an exit is paused on suspicion. Giving a URL back, learning a rate and buying an exit need evidence. Every sign gets the same three
// questions, and signs differ only in the table of signs.go.
//
//  1. Is it the URL? A Check (check.go) sends a control request (control.go) through the same exit, unless a cheaper
//     approach (judge.go) will do. If that is normal, the URL, the request's credentials (login.go) or chance is to blame.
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
// Each group of exits has a circuit breaker (group.go). What has been learned about the site as a whole is in signs.go and history.go, and
// findings.go puts it into words for the operator.
package blocks
