// Package proxy reconciles Proxy objects. For each Managed Proxy it creates an instance (a VM, Pod or process) through a provider, keeps
// the instance running, and deletes it with the Proxy. The backend is the cloud, cluster or host that the provider calls.
//
// One reconcile, called a pass in the code and in the metrics, works on one copy of the Proxy in a fixed order:
//
//	resolve   look up the provider, credentials and cloud-init; an error here blocks changes, but not observation
//	observe   get the state of the instance whose ID is in the status
//	decide    map that state to a step (table.go), which stages changes to the status in memory and returns an outcome
//	commit    add the health verdict, write the status, and run the outcome's side effect (outcome.go)
//
// Every write uses optimistic locking, and a conflict ends the reconcile. A side effect returns another outcome, so that an error from
// the backend is written to the status in the same way.
//
// Each try to create an instance is a numbered attempt. Nothing is created before the status records {ID, attempt, requestedAt}. That
// write succeeds only on the latest version of the Proxy, so two processes that both believe they are the leader cannot both create.
// table.go lists the other invariants.
package proxy
