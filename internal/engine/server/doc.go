// Package server is the HTTP API as an http.Handler. [API] passes each request to one of two parts:
//
//   - publicAPI serves crawlers and epx. Its contract is openapi.json, and its requests pass the
//     steps of middleware first.
//   - gatewayProtocol, in the files gateway*.go, serves gateways. Its contract is package gatewayapi.
//
// The public responses are the types of pkg/client, so a new field is added there and to openapi.json.
// Only the responses about proxies, leases, cooldowns and access have types of their own, because the
// client checks and reshapes them.
//
// Package listener serves the handler on an address, and bounds its connections.
//
// Clients get the credentials of a proxy only in responses about a lease, and only if the API requires a
// token. No log line or error contains a token, credentials or a value that a client sent.
package server
