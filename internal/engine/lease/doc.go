// Package lease hands out proxies to crawlers, and never gives a proxy more concurrent leases than
// its cap allows.
//
// The Ledger has the only mutex, the only clock and the public methods. Its state is divided into
// parts, none of which locks or reads the clock. These parts depend on no other part:
//
//	cooldownTable  cooldown.go  the cooldowns, by owner, target and end
//	gatewayTable   gateway.go   what each gateway last reported
//	blockTable     blocks.go    the groups of proxies that gateways report as blocked by a site
//	feedSet        feed.go      what each gateway must still learn
//	waiters        waiters.go   the requests that wait for a proxy
//	demandTable    demand.go    the pools that grow on demand
//	journal        journal.go   what the store does not have yet
//
// The remaining parts build on these, and each uses only the parts listed above it:
//
//	sessionTable   session.go   the sessions, with or without a lease
//	roster         roster.go    the proxies of the fleet and their status, indexed by package picker
//	leaseTable     leases.go    the live leases, and what is remembered of ended ones
//	granter        granter.go   which lease a request gets, and which waiting request gets a free proxy
//
// Package policy has the rules for choosing a proxy. An acquisition picks and records in one
// critical section, so what the picker saw is still true when the lease is recorded.
//
//	            Acquire                  now ≥ ExpiresAt               window over
//	(nothing) ──────────► live ──────────────────────────► expired ───────────────► forgotten
//	                       │  Release                       released ──────────────►
//	                       │  its key left the fleet        gone     ──────────────►
//	                       └─ Renew: stays live, at most Options.MaxLifetime after its start
//
// An ended lease is remembered for the cooldown window, because the report that matters most comes
// late: the client noticed the ban while the lease ran out. Leases belong to a fleet.LeaseKey, and
// thus to one instance (or one External endpoint). A cooldown applies to that key and to its exits
// (fleet.ExitKey), so it applies to a replacement instance only if that instance has the same exit.
// A lease on a rotating proxy has an exit of its own instead, which gets no cooldown (vendor.go).
//
// The ledger's time never runs backwards: a lease that has expired stays expired when the clock is
// set back. What is restored from a store lasts at most its stored length from the load, even if the
// clock that wrote it was ahead (restore_times.go).
//
// The leader decides in memory. With a store, it also notes each change in a journal (journal.go),
// which one goroutine writes in batches outside the lock (writer.go), and acknowledges a grant,
// renewal or report only after that. The next leader loads the store (restore.go). Without a store, a
// restart forgets everything, and Ledger.Epoch tells clients so.
//
// A request for a lease takes this path:
//
//  1. Package server checks the request and narrows it to what the principal may see.
//  2. Ledger.Acquire picks the best free proxy and records the lease under one lock, without
//     calling the API server or a backend.
//  3. If nothing is free, the request is queued and wakes a pool.
//  4. With a store, the response waits outside the lock until its change is written.
//
// With several principals, no lease is revoked to make room. At a limit on cooldowns, the principal
// with the most cooldowns loses the one that ends first, and no cooldown is widened to all targets.
// At a limit on queued requests, or on ended leases and sessions, the principal with the most
// entries loses one entry. Package usage does the same with its series.
//
// # Guarantees
//
// These rules belong to docs/reference/guarantees.md, and make test-mutation breaks each in turn.
// They apply with a store other than memory.
//
//   - R46. While the store is available, a grant, renewal or report is acknowledged only after the
//     store has it. A crash can lose a release, unless a later grant has been acknowledged.
//   - R47. While the store is unavailable, capped proxies are neither leased nor renewed. Until a
//     new leader has loaded it, no drain ends early.
//   - R48. Once a new leader has loaded the store, an earlier leader can neither write to it nor
//     grant a lease.
package lease
