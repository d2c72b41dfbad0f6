// Package lease hands proxies out to crawlers, each to at most as many at one time as its cap allows.
//
// The Ledger records who holds what: leases, sessions, cooldowns, withdrawn proxies and waiting requests. It keeps them in
// memory, behind one mutex and on one clock. Package picker orders the fleet and knows nothing of leases: the Ledger gives it
// each proxy's load and status (seat.go) and asks it for the best free proxy (pick.go). An acquisition picks and records in
// one critical section, so what the picker saw is still true when the lease is recorded.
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
//
// Time never runs backwards here: a lease that expired stays expired when the clock is set back.
//
// The leader decides in memory. With a store, it also notes each change in a journal (journal.go), which one goroutine writes in batches
// outside the lock (writer.go), and acknowledges a grant, renewal or report only after that. The next leader loads the store (restore.go).
// Without one, a restart forgets everything, and Ledger.Epoch tells clients so.
package lease
