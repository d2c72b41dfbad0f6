// Package proxy reconciles Proxy objects. For each Managed Proxy it creates an instance (a VM, Pod
// or process) through a provider, keeps the instance running, and deletes it with the Proxy. The
// backend is the cloud, cluster or host that the provider calls.
//
// One reconcile, called a pass in the code and in the metrics, works on one copy of the Proxy in a
// fixed order:
//
//	resolve   look up the provider, credentials and cloud-init; an error here blocks changes, but not observation
//	observe   get the state of the instance whose ID is in the status
//	decide    map that state to a step (table.go), which stages changes to the status in memory and returns an outcome
//	commit    add the health verdict, write the status, and run the outcome's side effect (outcome.go)
//
// Every write uses optimistic locking, and a conflict ends the reconcile. A side effect returns
// another outcome, so that an error from the backend is written to the status in the same way.
//
// Each try to create an instance is a numbered attempt. Nothing is created before the status
// records {ID, attempt, requestedAt}. That write succeeds only on the latest version of the Proxy,
// so two processes that both believe they are the leader cannot both create. table.go lists the
// other invariants.
//
// Caches can be stale, so a reconcile acts only after such a write, or after a live read of the
// same version. Everything that must survive a restart is in the status. Backends are shared, so
// unknown states and partial lists trigger no action.
//
// # Guarantees
//
// These rules belong to docs/reference/guarantees.md, and make test-mutation breaks each in turn.
//
//   - R1. The operator writes the instance ID, attempt and request time to the status before it
//     creates anything. The write uses optimistic locking, so two operators that both believe they
//     are the leader cannot both create.
//   - R2. A new attempt starts only after the previous instance is confirmed to be gone. A missing
//     response is not confirmation. On a backend that cannot recognize a repeated creation, each
//     attempt is sent only once.
//   - R3. A create call is rejected if its recorded request time is older than the call timeout, so
//     a paused process cannot resume and create.
//   - R4. A create call never succeeds by finding an instance of another attempt.
//   - R5. A provider reports "not found" only when no earlier call for that attempt can still
//     produce an instance.
//   - R6. An ID outside the provider's scope is an error, never "not found".
//   - R7. A delete call removes only the attempt that it names, using a backend identity that is
//     never reused.
//   - R8. Nothing is deleted based on a stale read. The reconcile must first write the Proxy, or
//     read it unchanged from the API server.
//   - R9. The finalizer is removed only when the instance is confirmed to be gone and a fresh list
//     shows no other instance of the Proxy, not counting clones. The skip-cleanup annotation
//     overrides this; the garbage collector removes the leftover instance if its provider later
//     lists it. A Pod that the operator may no longer read counts as gone if it is in its Proxy's
//     namespace and that is being deleted.
//   - R10. An instance in an unrecognized state is reported, but never replaced or collected. Only
//     deleting its Proxy deletes it.
//   - R11. A duplicate instance is removed only while the instance in the status exists.
//   - R62. The finalizer is added before the first instance is requested. From then on, every reconcile
//     restores it if it is missing, until the Proxy is deleted.
//
// # Drift and replacement
//
// The spec hash is stored on the instance. It is compared under the instance's own hash version, so
// neither an upgrade nor a change of the provider's configuration causes drift.
//
// One typo in a shared template reaches every Proxy, so a replacement is planned first and holds
// its slot until the new instance is healthy.
package proxy
