// Package forge checks what a public forge reads from this repository: the workflows run .ci/run with the least permissions, and
// every module is kept up to date.
package forge
