// Package operator tests the built programs together: the operator, its local proxies and its
// gateways run as processes against a real API server.
package operator
