// Package compat tests the two promises of docs/development/releases.md without building a released
// program. It uses the names and samples in testdata.
//
// testdata/names lists the names that the user docs of the previous release show, with one fact on
// each line. Each line must still be true of the repository. Remove a line only along with an upgrade
// step in the changelog. At a release, replace the lists with
//
//	go test ./test/compat -run TestNames -record
//
// testdata/stored has one directory for each commit that has added or extended a stored format, with
// what that commit wrote: the objects and files of local and gcp proxies, pools, Sites and Budgets,
// lease and usage stores, imported objects, and the tokens, saved flags, saved imports, last good
// list, state of notifications, log of events, stored and loaded objects, spending of runs, summary file
// and jobs of epx. There are also whole data directories of epx up and epx serve, which make test-full
// opens as root.
// The kubernetes and kvm providers keep their samples in their own testdata.
//
// Never edit or remove a sample, or a line of names/lease-store.txt. After a commit that changes a
// stored format, run this as root, and keep the files of that format in a new directory:
//
//	go test ./test/compat -run WriteSample -samples /ABSOLUTE/PATH
//
// A test fails for as long as a field of the lease or usage store has no sample.
package compat
