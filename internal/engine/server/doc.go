// Package server is the HTTP API as an http.Handler. [API] passes each request to one of two parts:
//
//   - publicAPI serves crawlers and epx. Its contract is openapi.json, and its requests pass the
//     steps of middleware first.
//   - gatewayProtocol, in the files gateway*.go, serves gateways. Its contract is package gatewayapi.
//
// Package listener serves the handler on an address, and bounds its connections.
//
// Clients get the credentials of a proxy only in responses about a lease, and only if the API requires a
// token. No log line or error contains a token, credentials or a value that a client sent.
package server
