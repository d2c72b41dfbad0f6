// Package pushback_test runs whole gateways and the operator's ledger and API in simulated time, against models of servers that limit, ban
// or fail. Only the sockets and the pool controller are replaced.
//
// Thresholds, round trips and the time for a new exit are drawn from a seed. PUSHBACK_SEEDS=N runs each case with N of them.
package pushback_test
