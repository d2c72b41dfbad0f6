// Package policy decides whether an exit suits a request, and which of two exits is preferred.
//
// The operator's ledger and the gateway both choose proxies, and each keeps the indexes that make
// its choice fast. The rules are only here, so that the two cannot disagree:
//
//   - Filter says which proxies a request may use at all, and Bar which of them it must not pay for.
//   - Target says which cooldowns apply to a request.
//   - Exit says whether a proxy can take a new user, keep a session or keep a connection.
//   - Prefer orders the proxies that can take a new user, the lowest Tier first.
//
// The package has no state, reads no clock and imports only the standard library.
package policy
