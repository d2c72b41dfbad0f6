// Package providertest has the conformance suite and the fakes for the provider contract.
//
//   - Run checks every rule of the contract (see Rules) against the provider that a Harness builds.
//     It reports through T, so that the suite itself can be tested: a Recorder shows which rule a
//     broken provider fails.
//   - Backend is an in-memory cloud that is driven only by its clock. It simulates creations and
//     deletions that take effect or fail late, lost responses, stale lists, unreadable zones,
//     throttling and quotas. Its instances can stop, vanish, restart with another address, or
//     belong to other owners.
//   - Stateful is a correct provider for a Backend. All state is in the Backend, so building a
//     second Stateful on the same Backend simulates a restart of the operator.
//   - Fake is a provider whose results a test scripts call by call. Calls that are not scripted
//     behave correctly.
//
// A Harness must supply a constructor, valid and invalid requests, a clock, and Leftovers, which
// lists resources without using the provider. Optional hooks inject faults such as lost responses,
// late calls and throttling.
//
// A rule is skipped if its hook is missing. Pass providertest.Skipping(t, rules...) as t, and say
// in a comment why each rule is skipped, so that a mistake cannot silently disable one.
package providertest
