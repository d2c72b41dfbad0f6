// Package freshness tracks whether the operator's caches are up to date with the API server, and
// records the cause if they are not.
//
// An informer keeps its objects when its list or watch fails, and does not report the failure. The
// Tracker therefore creates the informers and sees their requests. Each kind of object is judged by
// itself, so that one failing list stops only the work that depends on it.
//
//	lag.go      decides when a cache is stale, without I/O
//	source.go   passes on the requests of one informer, and notes what becomes of them
//	request.go  bounds each request, and repeats it soon after an outage
//	tracker.go  answers for all informers
//	report.go   logs what stays stale
//
// A watch that resumes after an outage delivers what it has missed, so no new list is needed. The
// exception is an API server that was restored from a backup. There the watch resumes at a version
// that lies in the future, and misses changes without an error. Tracker.Relist is for that case.
package freshness
