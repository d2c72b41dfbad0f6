// Package blocks draws conclusions from how a site treats inspected requests. It does no I/O and is given the time, so that it can be
// simulated. Nothing in it is safe for concurrent use. The responses that count as rejections are listed in package site (builtin.go).
//
// A Site (site.go) takes events and returns effects (events.go). For a Rejection, it also returns a RejectedTry (rejected_try.go) with the verdict.
// A Table (table.go) holds a bounded number of Sites.
// An observation (observation.go) applies one event: it feeds the pure state machines, and stores their next states. It asks a judge
// (judge.go) about the client's request, and a limitFinder (rates.go) about limits. rejected.go, served.go and controlled.go handle the
// three main events, and transitions.go carries out what an exit's state machine has decided.
//
// A status is only a hint: the same 403 or 429 can be a ban, a rate limit, chance or a URL that never works. A short pause costs little, so
// an exit is paused on suspicion. Giving a URL back, learning a rate and buying an exit need evidence. Every sign gets the same three
// questions, and signs differ only in the table of signs.go.
//
//  1. Is it the URL? A Check (check.go) sends a control request (control.go) through the same exit, unless a cheaper
//     approach (approach.go) will do. If that is normal, the URL, the request's credentials (login.go) or chance is to blame.
//  2. Is it lasting? Otherwise the exit is paused, and tested after growing times (exit.go). If it works again, the rejection was a limit,
//     from which package pace learns a rate (rates.go).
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
//	         └─ known limit ───────> paused <── group is served ── quarantined              banned
//	                                  │   ^                     (never worked)              ^
//	                                  ├───┘ test is rejected                                │
//	                                  └──── lasting, and the address is the cause ──────────┘
//
// The same state machine holds what the exit has been served, its check and its episode (record.go).
//
// Each group of exits has a circuit breaker (group.go). What has been learned about the site as a whole is in signs.go and history.go, and
// findings.go reports it to the operator, with the confidence that confidence.go allows.
// A section or an owner with a limit of its own is a Site too (separate.go), and so is a platform.
// A user can turn all of this off for a site (no_learning.go). replicas.go and shared_pauses.go have what gateways tell each other.
//
// # Words
//
//   - A control is a request of the gateway's own, for a URL that is expected to work.
//   - A check is a series of controls through one exit.
//   - A test is a request or a control through an exit that is held back, which shows whether that is still necessary.
//   - A trial asks whether another address helps: it is a request through a blocked group, or the replacement of one exit.
//   - A probe is the operator's health check of a proxy, and never goes to the site.
//
// # Rules and thresholds
//
// A failed connection gets here only if package quality cannot put it down to its proxy. The rejections of a small host that has never served
// a broad crawl do not get here at all (package breadth). The errors of a proxy that then fails its probes are excused (unhealthy.go).
//
// Is it the URL? If in doubt, the gateway sends a control through the same exit, without cookies and credentials. It fetches the Site's
// controlPath as it is written. Without one, it fetches a recent page of the same principal or /, with a random parameter _ to bypass caches.
// Package ownership says which pages may be used. It prefers a page with the same first path segment. If the proxy has a price, has a Budget or rotates, it tries HEAD first for a page that
// may exceed 16 KiB, unless the sign needs a GET.
//
//   - If the control works, the request gets its Site's maxTries tries (package retry), or two if the URL is forbidden, and more while the site rejects many working URLs.
//     Cached responses and static files do not count, because banned addresses often get those.
//   - Once three URLs were given back with a sign against which no retry has helped, further URLs get two tries. A URL that was just given
//     back with a server error or 429 gets one (bad_urls.go). Neither rule applies to a response that states an end.
//   - A working static file excuses a refused one with the same extension, for up to 20 in a row and until a retry has helped
//     (refused_urls.go). A HEAD gets one try once GET has worked for three URLs whose HEAD had failed (heads.go).
//   - A control's 429 says nothing about a login whose exit has worked, unless clients get 429 too (guest_quota.go).
//   - If several URLs with the same cookies or credentials are rejected, only those requests are paused and paced.
//   - If the control is rejected, the exit is to blame. If no control is possible, that takes ten different refused URLs in a row. Up to 32
//     such tries within the request's wait do not count against maxTries.
//   - If a page lacks a text that its Site expects, only a page that had the text can be the control (expected.go).
//
// Is it lasting? The exit is paused until the end that the site states, for at most a day, or else tested after pauses of 0.25, 1, 4 and 11
// seconds. Later pauses last from 11 seconds to five minutes (rejectionRun.nextPause). If the exit works again, the gateway learns a rate.
// A stated end bans nothing until it has twice proved false, and one request for the site tests it every five minutes.
//
// Is it the address? A lasting rejection bans the exit if others are served meanwhile. A refusal or a firewall is lasting after 15 seconds,
// and 429 or 503 after 90, but never before the first pause (signs.go). After a recent limit, a rejection must last at least a minute.
// An exit that may only have been unlucky under a limit on all exits must also fail three tests while others are served.
// That count starts again when another such exit gets its first page. A first ban or a trial for a firewall must outlast two pauses.
//
//   - If all exits are rejected together, a pool replaces one as a trial. For 429, 503 and a firewall, it does so at most once in ten minutes,
//     whatever the site. After a refusal, the next trial for that site follows a minute after the new exit was refused too, and then at
//     doubling intervals up to an hour.
//   - The old exits are then banned if the new one still gets pages after their tests, or has got nearly as many as they had.
//     Otherwise they need a second test. If the new exit is rejected too, nothing is bought for a minute (comparison.go).
//   - For an hour after the ban of an exit that had worked, the same refusal or firewall bans without waiting, unless that sign has ended by
//     itself in the last ten minutes, or has since blocked a pool that had worked. A trial does not count as such a ban.
//     The timeouts of a flaky proxy must always last.
//   - A challenge and a Site's rule with the result banned also ban without waiting. A rule with the result rate_limited never bans.
//   - A refused exit that no ban would replace rests instead of being tested. In a long list, it needs no control for that (rest.go).
//   - An ID of a rotating vendor is dropped as soon as it is shown to be refused, unless the refusal states an end.
//   - A member of a pool is banned only for a site that is still being crawled. Any other exit is never banned because of one section.
//   - While requests wait for an exit or its turn, a banned exit is tested every 15 to 120 seconds. Its cooldown ends if it works, unless the Site sets cooldown.
//
// A crawl may have no page that can be a control, because it sends only POSTs, polls, or has keys or tokens in its URLs. The gateway then
// fetches / after the fourth page, and about every five minutes while that works. If / shows nothing, three different requests that are
// rejected in a row pause an exit that has worked. That takes six if the site has recently forbidden single requests with that sign. Each
// try counts for a URL that has worked within the last minute. If the exit has fetched a random URL, that is tried first as a last choice.
//
// If a site refuses a whole group, replacing its exits would only cost money:
//
//   - A refused exit that has never worked is quarantined for a minute, and banned only once another exit of its group works.
//   - A group is blocked when all its exits, or three in a row, are quarantined. That takes ten if it has worked before or is a rotating vendor,
//     and more if the site refuses many of that vendor's addresses anyway (first_tries.go).
//   - One request tries a blocked group after a minute, and at doubling intervals up to an hour. If no other group is left, a refused trial
//     bans its exit if that is a member of a pool, so that the next trial has a new address.
//   - If every group is blocked, a request waits for the next trial. If that comes after its wait, one request in two minutes is sent
//     without retries, and the others get an error once they have waited (package exits).
//   - Uninspected tunnels and leases skip a blocked group only if another is usable.
package blocks
