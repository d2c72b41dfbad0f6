// Package pool keeps the members of ProxyPools: it scales them, rolls out template changes, and replaces members that are banned, old or
// unhealthy. Members are ordinary Proxies, so the Proxy controller creates, drains and deletes their instances.
//
// All policy is in decide, a pure function from a pool, its members, their load and the time to a plan. Its steps are:
//
//	classify    say for each member whether it must go, and why       classify.go
//	placements  find the placements that accept new members           placements.go
//	size        choose the desired number of members                  size.go
//	remove      delete the members that can go now                    remove.go
//	create      add members within the surge and the hourly budget    decide.go, budget.go
//	update      change members in place                               decide.go
//	status      count, and explain what is blocked                    status.go
//
// The Reconciler only reads, calls decide and writes. Three rules make that safe with stale caches and crashes:
//
//   - A plan from the cache changes no member. If it would, the members are listed at the API server and decide runs again.
//   - The status is written first, with a resourceVersion check. That confirms the spec and records the spent budget.
//   - A new member's name follows from the highest ordinal seen so far, so a repeated creation collides with the first.
package pool
