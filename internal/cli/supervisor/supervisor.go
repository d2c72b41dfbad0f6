// Package supervisor runs the command of epx run below a process of its own, on Linux. A crawl is
// often a tree of processes, whose root is only a shell or npm.
//
//	epx ─── supervisor ─┬─ command ─── descendants
//	                    └─ adopted orphans
//
// The supervisor is this same program under another name. It adopts the orphans of the command,
// catches the connections of all its descendants (see package catch), and passes signals on. It lives
// as long as any of them, because their connections would fail without it. It therefore keeps none of
// the files, the session or the working directory of epx.
//
// A crawler is a process that has connected to the gateway or to a site, or whose descendant has. The
// run lasts until the command and all crawlers have ended. A daemon that is no crawler outlives it.
//
// The supervisor knows the processes, and epx keeps the time limits. They exchange orders and reports
// over a pair of sockets.
package supervisor

import (
	"syscall"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/host/catch"
)

// Name is the name under which this program is a supervisor. It lacks "epx", so that pkill spares it.
const Name = "egress-supervisor"

// maxListed bounds each list of a Result.
const maxListed = 20

// Process names a process of the run.
type Process struct {
	// Name is chosen by the process.
	Name string `json:"name"`
	PID  int    `json:"pid"`
}

// DirectConnection is a connection to a public address that was not caught.
type DirectConnection struct {
	// Address has the IP address and the port.
	Address string `json:"address"`
	// Program is the name of the first process that has connected there.
	Program string `json:"program"`
}

// Result says what the processes of a run have done.
type Result struct {
	// HasCrawled says that some process is known to have connected to the gateway or to a site.
	HasCrawled bool
	// Direct has the first distinct addresses.
	Direct []DirectConnection
	// Hidden has one process of each name whose connections the system has not let the supervisor see.
	Hidden []Process
	// CutShort says why requests of the crawl may be missing, or is empty.
	CutShort string
}

// order is a message of epx. Its first one has Start, and all others have Signal.
type order struct {
	Start  *command
	Signal syscall.Signal
	// HasReachedGroup is as in child.Command.
	HasReachedGroup bool
}

type command struct {
	Path            string
	Args, Variables []string
	// Routes and Patience are as in Options.
	Routes   catch.Routes
	Patience time.Duration
}

// report is a message of the supervisor. It has one of its fields.
type report struct {
	// Ready comes first, and Started responds to the first order.
	Ready   *readiness
	Started *started
	// Note is a line for the user.
	Note string
	// Left comes once the command has ended, and whenever its crawlers change.
	Left *left
	// Ended comes last.
	Ended *ended
}

type readiness struct {
	// CannotCatch says why the supervisor does not catch although it was asked to, or is empty.
	CannotCatch string
}

type started struct {
	PID int
	// Errno is 0 unless the command could not be started.
	Errno syscall.Errno
}

type left struct {
	// Crawlers is empty while only processes remain that may yet become crawlers.
	Crawlers []Process
}

type ended struct {
	// Code is the command's exit code.
	Code   int
	Result Result
	// Stays says that the supervisor goes on, for the daemons.
	Stays bool
}
