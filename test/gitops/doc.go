// Package gitops tests how the built operator's objects appear to deployment and backup tools. It
// runs in make test-full.
package gitops
