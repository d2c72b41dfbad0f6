package standalone

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"slices"
	"sync"
)

// problems is what the process of a data directory knows to be wrong with its files and lists. It
// keeps them in a file for epx status. It is safe for concurrent use.
type problems struct {
	dir Dir
	// notify tells the user something, in a sentence.
	notify func(string)

	mu        sync.Mutex
	bySubject map[string]string
}

func newProblems(dir Dir, notify func(string)) *problems {
	_ = os.Remove(dir.path(problemsFile)) // It is from an earlier run.
	return &problems{dir: dir, notify: notify, bySubject: map[string]string{}}
}

// report replaces the problem of a subject. It is "" if there is none.
func (p *problems) report(subject, problem string) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.bySubject[subject] == problem {
		return
	}

	delete(p.bySubject, subject)
	if problem != "" {
		p.bySubject[subject] = problem
		p.notify("Warning: " + problem + ".")
	}

	if err := writeJSON(p.dir.path(problemsFile), slices.Sorted(maps.Values(p.bySubject))); err != nil {
		p.notify(fmt.Sprintf("Warning: epx status may be out of date: %v.", err))
	}
}

// Problems returns what is wrong with the files and lists of the running process of d.
func (d Dir) Problems() (all []string) {
	if data, err := os.ReadFile(d.path(problemsFile)); err == nil {
		_ = json.Unmarshal(data, &all) // The file is replaced atomically.
	}
	return all
}
