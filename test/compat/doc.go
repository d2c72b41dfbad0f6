// Package compat tests that released names and stored data keep working, as
// docs/development/releases.md promises. It uses the names and samples that each release recorded
// in testdata.
//
// testdata/names lists every name that a program may depend on, one per line. Each line must still be
// found in the repository. testdata/stored has one directory per release, with what that release wrote:
// the objects and files of local and gcp proxies, pools, Sites and Budgets, lease and usage stores,
// imported objects, and the tokens, saved flags, saved imports, last good list, state of notifications,
// log of events, stored and loaded objects and summary file of epx. It also has the data directories of
// epx up and epx serve, which test/upgrade opens. A release has samples of the formats that it added or
// extended. The kubernetes and kvm providers keep theirs in their own testdata.
//
// Never edit or remove a recorded line or sample to make a test pass. At a release, add the new
// names with
//
//	go test ./test/compat -run TestNames -record
//
// If a stored format changed in the release, also add samples to a new directory of
// test/compat/testdata/stored. Run this command as root to write the samples for the lease and
// usage stores, the objects and epx:
//
//	go test ./test/compat ./test/upgrade -run WriteSample -samples /ABSOLUTE/PATH
//
// The release's own code must write the names and samples, so do this before any later change.
package compat
