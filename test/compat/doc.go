// Package compat tests the two promises of docs/development/releases.md against what releases have left in testdata.
//
// testdata/names lists every name that a program may depend on, one per line. Each line must still be found in the repository.
// testdata/stored has one directory per release, with the objects and files that the release wrote while it ran local and gcp
// proxies. The kubernetes and kvm providers keep their samples in their own testdata.
//
// Never edit or remove a recorded line or sample to make a test pass. At a release, add the new names with
//
//	go test ./test/compat -run TestNames -record
package compat
