package local

import (
	"errors"
	"fmt"
	"os"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/instancelock"
)

// stateFlag is the command-line flag that gives a proxy process the path of its state file. The
// provider also looks for this flag to recognize an instance's process.
const stateFlag = "--state-file="

// hold describes who holds the lock on an instance's state file. The zero value means that the file
// is not locked.
type hold struct {
	// pid is the instance's proxy process, or 0 if that process does not hold the lock.
	pid int
	// ending is true if the lock is held by a process that is exiting and is about to release it.
	ending bool
	// deleting is true if a Delete call holds the lock.
	deleting bool
	// stranger describes any other process that holds the lock. Such a process prevents both
	// running and deleting the instance.
	stranger string
}

// holder asks the kernel which process holds the lock on the state file of the named instance. Any
// process with write access to the directory could hold the lock, so holder also checks that the
// process was started with this state file.
func (p *Provider) holder(name string) (hold, error) {
	f, err := p.openRecord(name)
	if err != nil {
		return hold{}, err
	}
	defer f.Close() //nolint:errcheck // nothing is written through f

	info, err := f.Stat()
	if err != nil {
		return hold{}, err
	}

	for range 3 {
		pid, held, err := instancelock.Holder(f)
		switch {
		case err != nil:
			return hold{}, err
		case !held:
			return hold{}, nil
		case pid < 0:
			return hold{deleting: true}, nil
		case pid == 0:
			return hold{stranger: "a process outside of the operator's pid namespace"}, nil
		}

		h := look(pid, info)
		// The pid could have been reused while its command line was read. If the same pid still
		// holds the lock, it was not reused.
		if again, held, err := instancelock.Holder(f); err == nil && held && again == pid {
			return h, nil
		}
	}
	return hold{}, errors.New("the process that locks the record keeps changing")
}

// look decides from its command line whether process pid, which holds the lock on the state file
// rec, is the instance's proxy.
func look(pid int, rec os.FileInfo) hold {
	switch path, known := stateFileOf(pid); {
	case known == gone:
		return hold{ending: true}
	case known == unknown:
		return hold{stranger: fmt.Sprintf("process %d, which cannot be inspected", pid)}
	case path == "":
		return hold{stranger: fmt.Sprintf("process %d, which is not a proxy", pid)}
	default:
		// Compare the files and not their paths, because the process may have been started with a
		// different path to the same directory.
		if found, err := os.Stat(path); err != nil || !os.SameFile(found, rec) {
			return hold{stranger: fmt.Sprintf("process %d, which is the proxy of another record", pid)}
		}
	}
	return hold{pid: pid}
}

// knowledge is the outcome of trying to read a process's command line.
type knowledge int

const (
	seen    knowledge = iota
	gone              // the process has exited or is exiting
	unknown           // the process exists, but its command line cannot be read
)
