// Package forge tests the repository's GitHub configuration and its release process. For example,
// workflows must run .ci/run with minimal permissions, every module must get dependency updates,
// and a snapshot release must be installable.
package forge
