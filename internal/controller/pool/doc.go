// Package pool keeps the members of ProxyPools: it scales them, rolls out template changes, and
// replaces members that are banned, old or unhealthy. Members are ordinary Proxies, so the Proxy
// controller creates, drains and deletes their instances.
//
// All policy is in decide, a pure function from a pool, its members, their load and the time to a
// plan. Its steps are:
//
//	classify    say for each member whether it must go, and why       classify.go, installation.go
//	placements  find the placements that accept new members           placements.go
//	size        choose the desired number of members                  size.go
//	remove      delete the members that can go now                    remove.go
//	create      add members within the surge and the hourly budget    decide.go, budget.go
//	update      change members in place                               update.go, admission.go
//	status      count, and explain what is blocked                    status.go, progress.go, unowned.go
//
// The Reconciler only reads, calls decide and writes. Three rules make that safe with stale caches
// and crashes:
//
//   - A plan from the cache changes no member. If it would, the members are listed at the API
//     server and decide runs again.
//   - The status is written first, with a resourceVersion check. That confirms the spec and records
//     the spent budget.
//   - A new member's name follows from the highest ordinal seen so far, so a repeated creation
//     collides with the first.
//
// # Guarantees
//
// These rules belong to docs/reference/guarantees.md, and make test-mutation breaks each in turn.
//
//   - R42. A pool never creates a member beyond its desired size plus maxSurge, even with a stale
//     cache or after a crash. Members that are being deleted do not count, but a placement that has
//     too many of them gets no new ones. Unless the pool states maxSurge, a member that has reached
//     afterBans does not count either while requests wait for a site that has banned it.
//   - R43. A pool never deletes a Ready member if it would then be more than maxUnavailable members
//     short. Until a member with a changed template is Ready, the pool ignores maxUnavailable and
//     stays at full size, unless maxSurge is 0 or a quota leaves no room for an extra member.
//   - R44. Age, bans, cooldowns and failed health checks together start at most maxPerHour
//     replacements in any hour, across restarts.
//   - R45. A deleted pool's members are drained and deleted unless the deletion orphans them. A
//     pool never touches a Proxy that it does not control, except to remove the label with which it
//     kept a former member out of backups.
//   - R63. Unless the pool itself is deleted, it replaces or deletes a member that has an instance
//     only if this installation has requested or looked up that instance, and has not found another
//     installation's ID on it. While an instance has another installation's ID, the pool is not
//     Ready and does not autoscale.
//   - R64. A pool compares the template with hashes of what it has written to a member, so a field
//     that admission changes causes neither a replacement nor another update. For a member without
//     these hashes, a dry run shows what admission makes of the health check.
package pool
