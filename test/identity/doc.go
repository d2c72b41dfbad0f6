// Package identity runs several operators on one backend, and checks that no operator changes an
// instance that it does not own. It covers two clusters with the same installation ID, different
// installations, an ID that changes between restarts, operators confined to a namespace, statuses
// copied between Proxies, and foreign instances that resemble the operator's own.
//
// Each operator consists of the real reconciler, observer, garbage collector and fleet store, on an
// in-memory API server. They run in rounds on one goroutine, and the clock advances only between
// rounds.
package identity
