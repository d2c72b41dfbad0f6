// Package upgrade upgrades running installations of the released commits to the working tree, as
// docs/operations/upgrade-backup.md describes, while a crawler and a gateway of that commit use
// them. It also starts epx up and epx serve on the data directories in test/compat/testdata/stored.
//
// The script build takes a release from Git and builds it. The tests are part of make test-full,
// and run alone with
//
//	make test-full PKG=./test/upgrade
//
// The upgrade with Helm needs a node, so it is part of make e2e-kubernetes.
package upgrade
