package runrecord

import (
	"context"
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"
)

const (
	// maxEndingBytes is far more than the lines of a summary.
	maxEndingBytes = 1 << 20
	endingPoll     = 50 * time.Millisecond
)

// Ending is how a run has ended. The run appends it to its record once that has no name any more, so
// only those who follow the run can read it, and nothing stays on the disk.
type Ending struct {
	// Outcome and Messages are as in the summary. Both are empty if the run was killed.
	Outcome  string   `json:"outcome"`
	Messages []string `json:"messages"`
}

// Follower waits for the Ending of a run.
type Follower struct{ record *os.File }

// Follow fails if the run has ended. The caller must close the result.
func (r Run) Follow() (*Follower, error) {
	// Unlike os.Open, this does not keep the run from removing its record on Windows.
	f, err := os.OpenInRoot(filepath.Dir(r.path), filepath.Base(r.path))
	if err != nil {
		return nil, err
	}
	return &Follower{f}, nil
}

// Await blocks until the run has closed its record or has died, or until ctx ends.
func (f *Follower) Await(ctx context.Context) (ending Ending) {
	_ = wait.PollUntilContextCancel(ctx, endingPoll, true, func(context.Context) (bool, error) {
		locked, err := isLocked(f.record)
		return !locked, err
	})

	content := json.NewDecoder(io.LimitReader(f.record, maxRecordBytes+maxEndingBytes))
	if content.Decode(new(stored)) != nil || content.Decode(&ending) != nil {
		return Ending{}
	}
	return ending
}

// Close releases the record.
func (f *Follower) Close() error { return f.record.Close() }
