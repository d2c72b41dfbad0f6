// Package upgrade upgrades a running installation of the previous release to the working tree, as
// docs/operations/upgrade-backup.md describes, while crawlers use it. Stored data of any age is the
// subject of test/compat.
//
// The script build names that release, takes it from Git and builds it. The upgrade on a host is
// part of make test-full, and runs alone with
//
//	make test-full PKG=./test/upgrade
//
// The upgrade with Helm needs a node, so it is part of make e2e-kubernetes.
package upgrade
