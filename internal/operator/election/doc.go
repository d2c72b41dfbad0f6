// Package election decides which replica leads, by holding a Lease. Unlike client-go's elector, it
// does not end when the Lease cannot be renewed. Crawlers need the ledger of proxy leases and the
// proxies, and neither is in the API server, so a leader that is cut off goes on serving them.
//
//	Standby ──takes the Lease──► Leading ◄───────────renews───────────┐
//	                                │ the term ends                   │
//	                                ▼                                 │
//	                           Unconfirmed ──a renewal fails──► CutOff┤
//	                                │      ◄──the process froze──     │
//	                                ▼                                 │
//	                             Deposed ◄──another replica may have led, or an hour has passed
//
// A term lasts for a fixed time from the start of the last successful renewal. A standby counts the
// same time from when it saw that renewal, so two terms never overlap.
//
// claim (claim.go) and candidate (candidate.go) hold the rules for a leader and a standby, without
// I/O. Elector (elector.go) makes the requests, and mandate (mandate.go) stops the work that must
// not outlast a term. takeoverDelay (delay.go) keeps a standby from leading with stale Proxies.
// The Lease has client-go's format, which must stay, because replicas of the previous release take
// part during an upgrade.
package election
