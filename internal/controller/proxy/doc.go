// Package proxy reconciles Proxy objects: it creates the instance of each, keeps it running and removes it.
//
// A pass works on one copy of the object, in a fixed order:
//
//	resolve   the provider, credentials and cloud-init; an error blocks changes, but not observing
//	observe   the instance under the recorded ID, which gives a sight
//	decide    the table in table.go maps the sight to a step, which stages conditions and returns an outcome
//	commit    apply the health verdict, write the status, and run the outcome's effect (outcome.go)
//
// Every write is checked against the resourceVersion, and a conflict drops the pass. An effect returns another outcome, so that a
// backend's error is written in the same way.
//
// Nothing is created before the status records {ID, attempt, requestedAt}. That write proves that the pass saw the newest object, so
// two processes that both believe they lead cannot both create.
package proxy
