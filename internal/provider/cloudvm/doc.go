// Package cloudvm is the base of the providers that rent virtual machines. It implements the safety rules of the provider
// contract once, so that a cloud needs only a Driver that translates to and from its API.
//
// NewProtocol turns a Driver into the five provider methods:
//
//   - Create sends its request only before the deadline (see provider.Window), and only after it has seen that no machine has the ID.
//   - Get reads the clock before it queries the cloud, and reports absence only when no creation can still take effect.
//   - Delete removes machines by their unique identity, after it has compared their owner and attempt.
//   - Plan rejects a proxy that anyone on the internet could use.
//
// New adds what most clouds also need: an API that verifies credentials, limits the request rate and classifies errors, a
// managed firewall, and a health check.
//
// # Duplicates
//
// Where names are not unique, several machines of one Proxy can share an ID. A machine of another attempt is reported first, so
// that the reconciler deals with it. Machines of the same attempt count as one failed instance, and Delete removes all of them.
package cloudvm
