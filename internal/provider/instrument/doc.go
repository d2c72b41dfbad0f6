// Package instrument decorates providers with the behaviour that all of them share: metrics,
// tracing, concurrency limits and circuit breakers.
//
// A decorator embeds the provider that it wraps and returns it from Unwrap. Use As to find an
// optional interface through any number of decorators. A decorator that adds behaviour to an
// optional interface implements the interface itself, but only if the wrapped provider does.
//
// In the identifiers of this package, the guard is the decorator that WithGuard returns, and a
// target is a part of a backend that can fail independently, such as a host or a project. A gate is
// the circuit breaker of one target: it is "shut" when the breaker has tripped, and "opens" when
// the breaker is reset. A place is a concurrency slot, and a pass is a series of calls, usually one
// reconcile, that share a slot.
package instrument
