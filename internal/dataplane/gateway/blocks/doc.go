// Package blocks draws conclusions from how a site treats inspected requests. It does no I/O and is given the time, so that it can be
// simulated. Nothing in it is safe for concurrent use. The responses that count as blocks are listed in package site (builtin.go).
//
// A status is only a hint: the same 403 can be a ban, a rate limit or a forbidden URL. A ban can make a pool buy an address, so a Diagnosis
// (diagnosis.go) asks two questions about a try that was not normal.
//
// Is it the URL or the exit? A control request (control.go) goes through the same exit, for a URL that is known to work. If that is normal,
// the URL or chance is to blame, and the exit stays in use.
//
// Is it brief or lasting? Otherwise the exit is paused (pause.go) and tested after growing times (hold.go). A normal test shows a limit, from which a
// rate is learned (limit.go). A refusal that outlasts the tests is a ban, and so is a site that only this exit cannot reach (ban.go).
//
// An exit that has never worked for the site is set aside instead. It is banned once its group gets a normal response, which shows that
// another address helps. If too many are set aside first, the group is blocked, and only trials go through it (group.go).
//
// A Site (site.go) is that evidence for one site in one namespace, and a Table (table.go) holds a bounded number of them. findings.go puts
// it into words for the operator.
package blocks
