// Package blocks decides what follows when a site blocks an inspected request. It does no I/O and is given the time, so that it can be
// simulated. Nothing in it is safe for concurrent use.
//
// A ban can make a pool buy an address, so a blocked response is only a suspicion. The gateway first sends a control request through the
// same exit (control.go), for a URL that is known to work:
//
//	blocked response ──▶ control is normal  ──▶ Forbidden: the site forbids this URL, and the exit stays in use
//	                 ──▶ control is blocked ──▶ Refused: the exit is banned if it has worked for the site, and else set aside
//	                 ──▶ there is no control ─▶ Unknown, until ten different URLs in a row were blocked
//
// An exit that is set aside is banned when its group next gets a normal response, which shows that another address helps. If too many are
// set aside first, the group is blocked, and only trials go through it (group.go).
//
// A Site (site.go) is that evidence for one site in one namespace, and a Table (table.go) holds a bounded number of them.
package blocks
