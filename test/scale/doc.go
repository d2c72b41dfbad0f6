// Package scale runs the whole operator with a large fleet in simulated time, and measures the cost
// of outages and other failures.
//
// All parts of the operator are real, and wired by internal/operator: the controller and its work
// queue, the caches, the fleet's read model, the observer, the health engine, the lease ledger and
// the garbage collector. Only the API server (server_test.go), the cloud (cloud_test.go) and the
// probe results (prober_test.go) are simulated. Everything runs in a testing/synctest bubble, whose
// clock advances as soon as all goroutines are blocked, so a test does not have to wait through a
// ten-minute outage.
//
// Random numbers are seeded, but goroutine scheduling is not controlled, so runs differ in detail.
// Every assertion must hold under any scheduling order.
package scale
