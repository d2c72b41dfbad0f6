// Package gitops tests what deployment and backup tools see of the built operator. It runs in make test-full.
package gitops
