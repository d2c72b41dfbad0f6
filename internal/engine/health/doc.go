// Package health fetches a URL through each proxy of the fleet, and decides which proxies are healthy.
//
//	fleet.Watch ──► intake ──► one state per Proxy ──► due queues ──► worker pools ──► Prober
//	                                  ▲                                                  │
//	                                  └────────── judge ◄─────── Result ◄────────────────┘
//	                                                │
//	                     fleet.SetVerdict, then OnTransition(key) or OnLatency(key)
//
// A judge turns the results of one proxy into a verdict, without I/O. A verdict applies to one
// fleet.Subject. A result is dropped if the subject or the health check has changed since the probe
// began, or if the Proxy is gone.
//
// A probe result can arrive after an address has been reassigned, so the subject has the UID,
// attempt, endpoint and credential revision. A timeout occupies a worker for seconds, so slow
// proxies have their own pool of probe workers.
//
// Vendors bill the traffic of probes, so the entries of a list that nobody uses are probed rarely
// (idle.go), and so are the working entries of a list with a price per GB (per_gb.go). Probes are
// brought forward while requests wait and no proxy works (awaited.go), when a gateway cannot tell
// whether a proxy or a site fails (doubt.go) or whether a proxy refuses every host (confirm.go),
// and when one of several proxies that have failed together recovers (recovery.go).
//
// # Guarantees
//
// These rules belong to docs/reference/guarantees.md, and make test-mutation breaks each in turn.
//
//   - R21. A verdict for a different instance, address or set of credentials never makes a proxy
//     available.
//   - R28. While most proxies with the same probe URL fail and --judge-url fails too, none becomes
//     Unhealthy. They stay available and report SharedCauseSuspected. Without that flag, a proxy
//     that accepts connections stays available while real traffic succeeds.
//   - R30. Rotating credentials does not make a working proxy unavailable. Leases carry the old
//     credentials until the new ones pass a probe, and never carry credentials that the verdict
//     does not cover. External proxies have a time limit for this, and a restart ends the overlap.
//   - R31. When a backend reports that an instance is gone or has moved, its address is withdrawn
//     immediately. No leases, probes or credentials go to that address, and another proxy can take
//     it over without delay.
package health
