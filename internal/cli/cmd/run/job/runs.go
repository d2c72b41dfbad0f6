package job

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/run/summary"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/filewatch"
)

const (
	keptRuns = 30
	// maxSummaryBytes is several times the largest summary.
	maxSummaryBytes = 128 << 20
	// startLayout sorts by time, and is a valid name on Windows.
	startLayout = "20060102T150405.000Z"
)

var summaryName = regexp.MustCompile(`^\d{8}T\d{6}\.\d{3}Z\.json$`)

func (j Job) runsDir() string { return filepath.Join(j.dir, "runs") }

// pathOf returns the path of a run's summary without its extension.
func (j Job) pathOf(d *summary.Document) string {
	return filepath.Join(j.runsDir(), d.StartedAt.UTC().Format(startLayout))
}

// summaryFiles returns their paths, with the oldest run first.
func (j Job) summaryFiles() (paths []string, _ error) {
	entries, err := os.ReadDir(j.runsDir())
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, e := range entries {
		if summaryName.MatchString(e.Name()) {
			paths = append(paths, filepath.Join(j.runsDir(), e.Name()))
		}
	}
	return paths, err
}

// Runs returns the summaries that can be read, with the oldest first, and an error about the others.
// Without withURLs, it leaves out the lost URLs, which can take megabytes in each.
func (j Job) Runs(withURLs bool) (runs []*summary.Document, _ error) {
	paths, problems := j.summaryFiles()
	for _, path := range paths {
		d, err := readSummary(path)
		switch {
		case errors.Is(err, fs.ErrNotExist): // A run has just removed it.
		case err != nil:
			problems = errors.Join(problems, err)
		default:
			d.Job.Name = j.Name // The user may have renamed the directory.
			if !withURLs {
				d.Lost.URLs, d.Lost.Other.URLs = nil, nil
			}
			runs = append(runs, d)
		}
	}
	return runs, problems
}

// RunsNow is like Runs, for a process that does not hold the lock. It tells a run that lasts from one
// that was killed.
func (j Job) RunsNow(withURLs bool) ([]*summary.Document, error) {
	wasRunning := j.isRunning()
	runs, err := j.Runs(withURLs)
	if n := len(runs); n > 0 && runs[n-1].Outcome == summary.Killed && (wasRunning || j.isRunning()) {
		runs[n-1].Outcome, runs[n-1].ExitCode = summary.Running, 0
	}
	return runs, err
}

// readSummary quotes nothing in its errors, because a lost URL can hold a secret.
func readSummary(path string) (*summary.Document, error) {
	data, err := filewatch.Read(path, maxSummaryBytes)
	if err != nil {
		return nil, err
	}

	d := &summary.Document{}
	err = json.Unmarshal(data, d)
	switch {
	case d.Version > summary.Version:
		return nil, fmt.Errorf("%s is from a later version of epx", path)
	case err != nil, d.Outcome == "":
		return nil, fmt.Errorf("%s is damaged, and can be deleted", path)
	}
	return d, nil
}

// Begin records the run of d as killed, which stays unless Save replaces it.
func (j Job) Begin(d *summary.Document) error {
	killed := *d
	killed.Outcome, killed.ExitCode = summary.Killed, summary.KilledCode
	return j.Save(&killed)
}

// Save stores the summary d, and removes the oldest runs. The caller should hold the lock.
func (j Job) Save(d *summary.Document) error {
	if err := os.MkdirAll(j.runsDir(), 0o700); err != nil {
		return err
	}
	own := j.pathOf(d) + ".json"
	pruneErr := j.prune(own) // This comes first, because it may make room on a full disk.
	return errors.Join(d.WriteFile(own), pruneErr)
}

// prune leaves room for the summary own, which is kept even if a wrong clock has made it the oldest.
func (j Job) prune(own string) error {
	paths, err := j.summaryFiles()
	paths = slices.DeleteFunc(paths, func(path string) bool { return path == own })
	for i, path := range paths {
		laterRuns := len(paths) - i
		if laterRuns >= runsWithResponses {
			err = errors.Join(err, os.RemoveAll(strings.TrimSuffix(path, ".json")))
		}
		if laterRuns >= keptRuns {
			err = errors.Join(err, os.Remove(path))
		}
	}
	return err
}
