// Package quality keeps what the gateway's traffic shows about the speed and the failures of
// proxies. Package blocks judges the site, and gets only the failures that this package cannot
// explain. This package does no I/O and is given the time. Nothing in it is safe for concurrent
// use.
//
// Each file answers one question:
//
//   - failures.go: Does a failure stand out from what those proxies usually do?
//   - expectation.go: How long does the site take, and is a try silent or very slow?
//   - second_tries.go: May a second try be sent beside it?
//   - speed.go: Is an exit so slow that it is passed over?
//   - rotation.go: Does an entry of a list give each connection a new address? rotation_doubt.go:
//     Does that result still hold?
//   - address_limit.go: Does a new ID of a vendor get past the site's limit?
//
// A Table (table.go) holds a record for each Site and each Group. The record of a Proxy (proxy.go)
// has what users are told.
package quality
