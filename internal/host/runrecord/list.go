package runrecord

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"time"
)

// writeTime is how long an empty record is left to a run that is about to lock and write it.
const writeTime = time.Minute

var recordName = regexp.MustCompile(`^run-([1-9][0-9]{0,9})-[A-Z0-9]+\.json$`)

// Run is a run that was running when it was listed.
type Run struct {
	PID int
	// Record is empty if Unusable is set.
	Record
	// Unusable says why this process cannot connect to the run, or is nil.
	Unusable error

	path string
}

// List returns the running runs in the order of their process IDs, and removes stale records. A
// directory that does not exist has no runs.
func (d Dir) List() ([]Run, error) {
	root, err := d.open()
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	defer root.Close() //nolint:errcheck // only read

	entries, err := fs.ReadDir(root.FS(), ".")
	if err != nil && !errors.Is(err, fs.ErrNotExist) { // The last run may just have removed it.
		return nil, err
	}

	var runs []Run
	for _, entry := range entries {
		name := recordName.FindStringSubmatch(entry.Name())
		if name == nil || !entry.Type().IsRegular() {
			continue
		}

		run := Run{path: filepath.Join(string(d), entry.Name())}
		run.PID, _ = strconv.Atoi(name[1]) // The pattern has checked it.
		switch run.read(root, entry.Name()) {
		case running:
			runs = append(runs, run)
		case stale:
			_ = root.Remove(entry.Name())
		case ignored:
		}
	}

	slices.SortFunc(runs, func(a, b Run) int { return cmp.Compare(a.PID, b.PID) })
	return runs, nil
}

// state is what a file says about its run.
type state int

const (
	// ignored is a file that is not this user's alone, is not written yet, or cannot be examined.
	ignored state = iota
	running
	stale
)

// read sets r.Record or r.Unusable if the run is running.
func (r *Run) read(root *os.Root, name string) state {
	f, err := root.Open(name)
	if err != nil {
		return ignored
	}
	defer f.Close() //nolint:errcheck // only read

	info, err := f.Stat()
	if err != nil || !isPrivate(info, othersAccess) {
		return ignored
	}
	if info.Size() == 0 && time.Since(info.ModTime()) < writeTime {
		return ignored
	}

	switch locked, err := isLocked(f); {
	case err != nil:
		return ignored
	case !locked:
		return stale
	}

	r.Record, r.Unusable = decode(f)
	return running
}

// Ended reports whether the run has withdrawn its record or has died. It does not block.
func (r Run) Ended() bool {
	f, err := os.Open(r.path)
	if err != nil {
		return errors.Is(err, fs.ErrNotExist)
	}
	defer f.Close() //nolint:errcheck // only read

	locked, err := isLocked(f)
	return err == nil && !locked
}
