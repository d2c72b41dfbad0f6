// Package job keeps the state of the runs that have the same name in epx run --job.
//
// Each job has a directory in the user's state directory. Users have such directories, so their
// layout must not change:
//
//	lock             is locked while a run lasts
//	memory.db        is a store with what the engine remembers about sites (memory.go)
//	runs/START.json  is the summary of a run (runs.go)
//	runs/START/      has the rejected responses of that run (responses.go)
package job

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"time"

	"github.com/gofrs/flock"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/statedir"
)

const (
	jobsDir  = "epx-jobs"
	lockFile = "lock"
	// lockWait outlasts the moment for which a listing holds the lock.
	lockWait, lockPoll = 250 * time.Millisecond, 10 * time.Millisecond
	// othersAccess has the permissions that the directory of a job must not have.
	othersAccess fs.FileMode = 0o077
)

var namePattern = regexp.MustCompile(`^[A-Za-z0-9]([A-Za-z0-9._-]{0,61}[A-Za-z0-9])?$`)

// ErrRunning says that a run of the job has not ended.
var ErrRunning = errors.New("is still running")

// CheckName returns an error unless name can be that of a job.
func CheckName(name string) error {
	if !namePattern.MatchString(name) {
		return errors.New("a job's name has up to 63 letters and digits, with dots, dashes or underscores between them")
	}
	return nil
}

// Job is the directory of one job, which need not exist.
type Job struct {
	Name string
	dir  string
}

// Named returns the job with that name, and touches no file.
func Named(name string) (Job, error) {
	if err := CheckName(name); err != nil {
		return Job{}, err
	}
	jobs, err := statedir.Path(jobsDir)
	return Job{Name: name, dir: filepath.Join(jobs, name)}, err
}

// All returns the user's jobs in the order of their names.
func All() (jobs []Job, _ error) {
	dir, err := statedir.Path(jobsDir)
	if err != nil {
		return nil, err
	}
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}

	for _, e := range entries {
		if j, err := Named(e.Name()); err == nil && j.Exists() {
			jobs = append(jobs, j)
		}
	}
	return jobs, nil
}

// Exists reports whether the job has had a run since it was last deleted.
func (j Job) Exists() bool {
	info, err := os.Stat(j.dir)
	return err == nil && info.IsDir()
}

// Lock creates the job, and keeps other runs out until unlock is called, or until this process and all
// that it starts meanwhile have ended. It fails with ErrRunning if another process has the lock.
func (j Job) Lock() (unlock func(), _ error) {
	if err := j.create(); err != nil {
		return nil, err
	}

	for limit := time.Now().Add(lockWait); ; time.Sleep(lockPoll) { //nolint:forbidigo // flock cannot wait with a timeout
		unlock, err := tryLock(filepath.Join(j.dir, lockFile))
		switch {
		case !errors.Is(err, ErrRunning):
			return unlock, err
		case time.Now().After(limit):
			return nil, fmt.Errorf("the job %s %w", j.Name, err)
		}
	}
}

// create also closes an existing directory to others, because a restored backup may have opened it.
func (j Job) create() error {
	if err := os.MkdirAll(j.dir, 0o700); err != nil {
		return err
	}
	info, err := os.Stat(j.dir)
	if err != nil || info.Mode()&othersAccess == 0 {
		return err
	}
	return os.Chmod(j.dir, info.Mode().Perm()&^othersAccess)
}

func (j Job) isRunning() bool {
	lock := flock.New(filepath.Join(j.dir, lockFile), flock.SetFlag(os.O_RDONLY))
	defer lock.Close() //nolint:errcheck // only read
	isFree, err := lock.TryRLock()
	return err == nil && !isFree
}

// Delete removes all that the job has kept. It fails with ErrRunning while a run lasts.
func (j Job) Delete() error {
	unlock, err := j.Lock()
	if err != nil {
		return err
	}
	err = errors.Join(os.RemoveAll(j.runsDir()), os.RemoveAll(j.memoryFile()))
	unlock() // Windows does not remove an open file.
	return errors.Join(err, os.RemoveAll(j.dir))
}
