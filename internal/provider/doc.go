// Package provider is the contract between the operator and the backends on which proxies run.
//
// # Rules
//
// A provider manages one kind of instance: a forward proxy with its own outgoing IP address. Each
// try to create the instance of a Proxy is an attempt, and attempts are numbered from 1. The
// following rules cannot be expressed in the interfaces:
//
//   - Plan decides the ID of an instance. The ID contains the whole scope (project, zone, host,
//     namespace) and ends in the instance's name. For an ID outside its configured scope, a
//     provider returns ErrPermanent with reason ScopeMismatch, never ErrNotFound.
//   - Create is sent only after the caller has written {ID, attempt, requestedAt} to the Proxy's status,
//     and only for a limited time after requestedAt (see Window). Repeating Create for the same attempt
//     succeeds without making a second instance. Create never succeeds if the existing instance is from
//     another attempt, or has another owner, installation or cluster than the request.
//   - ErrNotFound confirms that the instance is absent: the scope was readable, the response was
//     about this instance, and no Create that was sent for the recorded attempt can still take
//     effect. Until then, Get reports StateProvisioning.
//   - Delete removes only the attempt that its Ref names, and addresses it by an identity that the
//     backend never reuses. If the instance with that ID is from another attempt, the named attempt
//     is absent, and Delete succeeds without changing anything.
//   - A resource without this installation's ownership labels (see Marks) is foreign. It is never
//     adopted, changed, deleted or listed.
//   - An instance consists of all resources that Create made under one ID. It exists as long as any
//     of these resources exists.
//   - Every method is safe for concurrent use, honours its context and returns once the backend has
//     accepted the request.
//
// Package providertest checks every one of these rules against any provider.
//
// A backend can show a new instance late, so the operator waits before it confirms absence. By
// default, it waits up to 5 s on local, 45 s on kubernetes, 65 s on kvm, 95 s on gcp and hetzner,
// and 335 s on aws and digitalocean.
//
// # Guarantees
//
// These rules belong to docs/reference/guarantees.md, and make test-mutation breaks each in turn.
// They concern the calls to backends, and R36 and R37 concern the kvm provider.
//
//   - R24. Each backend (a host or project) has at most four calls in flight, or one while it is
//     unresponsive. A call without a response opens its circuit breaker. Its Proxies wait without
//     delaying those on other backends.
//   - R25. When a backend asks the operator to wait, the operator waits that long (up to an hour)
//     and does not repeat the call meanwhile.
//   - R32. When a backend denies access, in a call or a health check, its circuit breaker opens and only
//     periodic trial calls go through. A denied list call affects all backends of the provider. The
//     affected Proxies show one stable message that contains no other Proxy's secrets.
//   - R33. When a backend responds again or a provider is added, all waiting Proxies wake up
//     regardless of their backoff. At most 100 wake up per second.
//   - R34. A changed provider is swapped in only when no reconcile uses the old one. After that,
//     nothing is recorded under the old configuration.
//   - R35. A reload rejects a provider change that would abandon a recorded instance, including
//     when a provider is re-added or usage cannot be determined. Other providers are unaffected,
//     and calls in progress finish on their original client.
//   - R36. No hypervisor can consume unbounded memory or block another hypervisor, and no domain
//     can block its hypervisor.
//   - R37. A domain that lacks ownership labels, is a copy, or was created under another name for
//     the host is left alone, along with its volumes. No libvirt call is sent after its deadline.
package provider
