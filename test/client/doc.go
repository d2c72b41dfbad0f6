// Package client tests pkg/client against the real API server and real proxies.
//
// These tests are not in pkg/client because go mod tidy follows the tests of an imported package.
// There they would add the operator's dependencies to the go.sum of every crawler.
package client
