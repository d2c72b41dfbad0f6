// Package lease hands proxies out to crawlers, each to at most as many at one time as its cap allows.
//
// The Ledger has the one mutex, the one clock and the public methods. Its state is in parts, none of which locks or reads the clock.
// These parts depend on no other part:
//
//	cooldownTable  cooldown.go  the cooldowns, by owner, target and end
//	gatewayTable   gateway.go   what each gateway last reported
//	blockTable     blocks.go    the groups of proxies that gateways report as blocked by a site
//	feedSet        feed.go      what each gateway must still learn
//	waiters        waiters.go   the requests that wait for a proxy
//	demandTable    demand.go    the pools that grow on demand
//	journal        journal.go   what the store does not have yet
//
// The others build on them, each only on those above it:
//
//	sessionTable   session.go   the sessions, with or without a lease
//	roster         roster.go    the proxies of the fleet and their status, indexed by package picker
//	leaseTable     leases.go    the live leases, and what is remembered of ended ones
//	granter        granter.go   which lease a request gets, and which waiting request gets a free proxy
//
// Package policy has the rules for choosing a proxy. An acquisition picks and records in one critical section, so what the picker saw is
// still true when the lease is recorded.
//
//	            Acquire                  now ≥ ExpiresAt               window over
//	(nothing) ──────────► live ──────────────────────────► expired ───────────────► forgotten
//	                       │  Release                       released ──────────────►
//	                       │  its key left the fleet        gone     ──────────────►
//	                       └─ Renew: stays live, at most Options.MaxLifetime after its start
//
// An ended lease is remembered for the cooldown window, because the report that matters most comes late: the ban was
// noticed while the lease ran out. Leases belong to a fleet.LeaseKey, thus to one instance (or one External endpoint).
// A cooldown applies to that key and to its exits (fleet.ExitKey), so it reaches a successor only if that has the same exit.
// A lease on a rotating proxy has an exit of its own instead, which gets no cooldown (vendor.go).
//
// Time never runs backwards here: a lease that expired stays expired when the clock is set back.
//
// The leader decides in memory. With a store, it also notes each change in a journal (journal.go), which one goroutine writes in batches
// outside the lock (writer.go), and acknowledges a grant, renewal or report only after that. The next leader loads the store (restore.go).
// Without one, a restart forgets everything, and Ledger.Epoch tells clients so.
package lease
