// Package wiretest serves libvirt's remote protocol for tests, so that the real client library can
// talk to an in-memory daemon. It can also inject protocol faults that a real daemon cannot be made
// to produce.
package wiretest
