// Package proctree reads the processes of a Linux system and their parents from /proc.
package proctree

import (
	"errors"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/prometheus/procfs"
)

// tick is the unit of a process's start time, on all architectures that Go supports.
const tick = 10 * time.Millisecond

// ID tells a process apart from a later one with the same process ID.
type ID struct {
	PID int
	// Started is the time from the boot to the start of the process.
	Started time.Duration
}

// Exists reports whether the process has not been reaped.
func (id ID) Exists() bool {
	p, err := Read(id.PID)
	return err == nil && p.ID == id
}

// Signals is a set of the signals 1 to 31.
type Signals uint64

// Has reports whether s is in the set.
func (set Signals) Has(s syscall.Signal) bool { return set>>(s-1)&1 != 0 }

// Process is a process at one moment.
type Process struct {
	ID
	// Name has at most 15 bytes, which the process can choose.
	Name                   string
	Parent, Group, Session int
	// Ignored are the signals that have no effect, and Handled those for which it has a handler.
	Ignored, Handled Signals
}

// Read fails if the process has been reaped.
func Read(pid int) (Process, error) {
	stat, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/stat")
	if err != nil {
		return Process{}, err
	}
	return parse(pid, string(stat))
}

// OfThread returns the process to which a thread belongs.
func OfThread(id int) (Process, error) {
	thread, err := procfs.NewProc(id)
	if err != nil {
		return Process{}, err
	}
	status, err := thread.NewStatus()
	if err != nil {
		return Process{}, err
	}
	return Read(status.TGID)
}

// parse reads the format of https://man7.org/linux/man-pages/man5/proc_pid_stat.5.html. Package
// procfs leaves out its signals.
func parse(pid int, stat string) (Process, error) {
	_, rest, _ := strings.Cut(stat, "(")
	name, rest, _ := strings.CutLast(rest, ")")
	// The manual counts from 1, and these fields follow the second.
	const first, last = 3, 34
	fields := strings.Fields(rest)
	if len(fields) <= last-first {
		return Process{}, errors.New("the status of the process is too short")
	}

	field := func(number int) int64 {
		value, _ := strconv.ParseInt(fields[number-first], 10, 64) // The kernel has printed it.
		return value
	}
	return Process{
		PID: pid, Started: time.Duration(field(22)) * tick,
		Name: name, Parent: int(field(4)), Group: int(field(5)), Session: int(field(6)),
		Ignored: Signals(field(33)), Handled: Signals(field(34)), //nolint:gosec // they have 31 bits
	}, nil
}

// Tree has the children of each process, by its process ID.
type Tree map[int][]Process

// ReadAll returns the processes that this one can see. It is empty without /proc.
func ReadAll() Tree {
	entries, _ := os.ReadDir("/proc")
	tree := Tree{}
	for _, entry := range entries {
		if pid, err := strconv.Atoi(entry.Name()); err == nil {
			if p, err := Read(pid); err == nil {
				tree[p.Parent] = append(tree[p.Parent], p)
			}
		}
	}
	return tree
}

// Below returns the descendants of a process.
func (t Tree) Below(pid int) []Process {
	found := append([]Process(nil), t[pid]...)
	for i := 0; i < len(found); i++ {
		if found[i].PID != pid { // A process ID that was reused during ReadAll can make a cycle.
			found = append(found, t[found[i].PID]...)
		}
	}
	return found
}
