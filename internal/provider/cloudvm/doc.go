// Package cloudvm is the base of the providers that rent virtual machines. It implements the safety
// rules of the provider contract once, so that a cloud needs only a Driver that translates to and
// from its API.
//
// NewProtocol turns a Driver into the five provider methods:
//
//   - Create sends its request only before the deadline (see provider.Window), and only after it
//     has seen that no machine has the ID.
//   - Get reads the clock before it queries the cloud, and reports absence only when no creation
//     can still take effect.
//   - Delete removes machines by their unique identity, after it has compared their owner and attempt.
//   - Plan rejects a proxy that anyone on the internet could use.
//
// New adds what most clouds also need: an API that verifies credentials, limits the request rate
// and classifies errors, a managed firewall, and a health check.
//
// # Duplicates
//
// Where names are not unique, several machines of one Proxy can share an ID. A machine of another
// attempt is reported first, so that the reconciler deals with it. Machines of the same attempt
// count as one failed instance, and Delete removes all of them.
//
// # Study the cloud
//
// Answer these questions before you write a driver:
//
//   - Does each machine have an identity that is never reused? Deletion is not safe without one.
//   - Can the creating call set labels? Labels set by a second call leave the machine unowned after
//     a crash.
//   - What prevents a repeated creation? See the next list.
//   - How long can an accepted creation stay invisible? This is Spec.Visibility. Choose generously:
//     a longer one only delays retries.
//   - How can you tell which account the credentials belong to? Another account's lists are empty,
//     which looks like absence.
//   - Does a creation make other resources, such as disks? They must end with the machine, or Find
//     must return them.
//   - What is the limit on API requests? Give NewAPI less than half of it.
//
// A repeated creation is prevented by what the cloud has:
//
//   - Unique names: return cloudvm.ErrNameTaken when the name is in use, as in package hetzner.
//   - Idempotency tokens: send provider.CreateToken, and put the scope in which it is valid into
//     the ID, as in package aws.
//   - Neither: set Spec.SendOnce, as in package digitalocean.
//
// # Write a driver
//
// This package checks the send window, the owner and the attempt, confirms absence, and rejects
// open proxies. Three rules remain for the driver:
//
//   - Send every request through API.Do with API.Client, and turn the SDK's retries off. Do adds
//     verified credentials, the rate limit, a span and a log line, and removes secrets from errors.
//   - Return ErrNotAList for a response without the list's fields. SDKs decode a gateway's {} as an
//     empty list.
//   - Keep nothing in memory that safety depends on. A new process must be able to find and delete
//     everything.
//
// # Classify errors
//
// API.Do classifies by HTTP status. List in your table the codes for which that is wrong, above all
// quotas and stock-outs. Use the same table for creations that fail after they were accepted.
//
//   - ErrQuotaExceeded is for a limit or a stock-out. The operator then waits for --quota-retry,
//     while a pool uses another placement.
//   - ErrTransient is for temporary failures, and when in doubt. The operator then retries with backoff.
//   - ErrPermanent is for requests that need a spec or configuration change. The operator then
//     retries rarely.
//   - ErrDenied is for rejected operator credentials. The operator then opens the circuit breaker.
//
// A driver never returns ErrNotFound, which means confirmed absence.
//
// # Read the configuration
//
// Define a struct with json tags, set its defaults and call Block.Decode, which is strict. Report
// validation errors with Block.Errorf, which adds the provider, key and line. Bound every list, and
// never quote a value that could be a password. The constructor must not connect to the backend, so
// that an outage cannot block startup.
package cloudvm
