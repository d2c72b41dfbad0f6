// Package upgrade upgrades a running installation of the released commit to the working tree, as docs/operations/upgrade-backup.md
// describes, while a crawler that was compiled against that commit's Go client uses it.
//
// The script build takes the release from Git and builds it. The upgrade on a host is part of make test-race, and runs alone with
//
//	TEST_ALL=1 go test -v ./test/upgrade
//
// The upgrade with Helm needs a node, so it is part of make e2e-kubernetes.
package upgrade
