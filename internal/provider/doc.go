// Package provider is the contract between the operator and the backends on which proxies run.
//
// # Rules
//
// A provider manages one kind of instance: a forward proxy with its own outgoing IP address. Each try to create the instance of a Proxy
// is an attempt, and attempts are numbered from 1. The following rules cannot be expressed in the interfaces:
//
//   - Plan decides the ID of an instance. The ID contains the whole scope (project, zone, host, namespace) and ends in the instance's
//     name. For an ID outside its configured scope, a provider returns ErrPermanent with reason ScopeMismatch, never ErrNotFound.
//   - Create is sent only after the caller has written {ID, attempt, requestedAt} to the Proxy's status, and only for a limited time
//     after requestedAt (see Window). Repeating Create for the same attempt succeeds without making a second instance. Create never
//     succeeds if the existing instance is from another attempt, or has another owner, installation or cluster than the request.
//   - ErrNotFound confirms that the instance is absent: the scope was readable, the response was about this instance, and no Create
//     that was sent for the recorded attempt can still take effect. Until then, Get reports StateProvisioning.
//   - Delete removes only the attempt that its Ref names, and addresses it by an identity that the backend never reuses. If the
//     instance with that ID is from another attempt, the named attempt is absent, and Delete succeeds without changing anything.
//   - A resource without this installation's ownership labels (see Marks) is foreign. It is never adopted, changed, deleted or listed.
//   - An instance consists of all resources that Create made under one ID. It exists as long as any of these resources exists.
//   - Every method is safe for concurrent use, honours its context and returns once the backend has accepted the request.
//
// Package providertest checks every one of these rules against any provider.
package provider
