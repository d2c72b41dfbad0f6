// Package gc deletes orphans: instances of this installation whose Proxy no longer exists. It is a
// safety net for the reconciler. It covers Proxies that were deleted without their instance
// (skip-cleanup, a finalizer removed by hand, a namespace restored without its Proxies), and
// instances in a scope, such as a zone, that was unreadable when their Proxy was deleted. One run
// is called a sweep:
//
//	Sweep ──► list all providers ──► list all Proxies, live ──► judge ──► breaker ──► for each orphan:
//	             │ error                 │ any page fails                   │           read its Proxy again, live
//	             ▼                       ▼                                  ▼           delete what was listed
//	          this provider           this sweep                        held until
//	          is left out             is over                           approved
//
// # Rules
//
// Deleting the wrong instance is worse than keeping an orphan for another sweep, so the collector
// keeps an instance when in doubt:
//
//   - Instances are listed before Proxies. A Proxy exists before its instance does, so if an instance's
//     Proxy UID is missing from the second list, that Proxy was already deleted or never existed.
//   - An instance is an orphan only if its Proxy's UID no longer exists. UIDs are never reused, so
//     a process that is paused between its last check and its Delete does no harm when it resumes.
//     A Proxy that is being deleted still exists. The reconciler handles its instances, and also
//     any extra instances of an existing Proxy.
//   - An instance is foreign, and is never deleted, if its ownership labels (provider.Marks) are
//     incomplete, belong to another installation, or could not have been written by an operator. It
//     is also foreign if its name is not derived from its Proxy's UID. Such an instance was cloned
//     by hand together with its labels, and is kept whether or not the Proxy exists.
//   - An orphan must be older than MinAge, and must also have had no Proxy in the previous sweep,
//     with the same ID and identity. A failed list call, an unreadable scope and a skipped sweep
//     each restart this count.
//   - Delete passes the listed identity and attempt, so that it cannot hit a newer instance with
//     the same ID.
//   - A circuit breaker blocks a sweep that would delete too many of a provider's instances at
//     once. An administrator must then approve exactly that set of instances.
package gc
