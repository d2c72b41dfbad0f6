package embedded

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/gofrs/flock"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/keeper"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/atomicfile"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/filewatch"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/statedir"
)

const (
	// spendingDir is in the user's state directory, and has a file for each Budget.
	spendingDir = "epx-budgets"
	// mergeInterval is how often a run exchanges its spending with that file. Spending reaches
	// another run's gateway after two of these and two reports, which must take less than the two
	// seconds by which a Budget may be exceeded.
	mergeInterval = 200 * time.Millisecond
	// lockTimeout bounds the wait for another run, which holds the lock for one write.
	lockTimeout, lockPoll = 10 * time.Second, 5 * time.Millisecond
	// maxAccountBytes is many times the size of an account.
	maxAccountBytes = 1 << 20
)

// ErrSpendingNotKept is in the error of a Start with Options.SharesSpending whose Budget would begin
// at zero in each run.
var ErrSpendingNotKept = errors.New("cannot keep the spending")

// spendingFile has what all runs of this user have spent of one Budget.
type spendingFile struct {
	budgetName, path string
	joint            *budget.Joint
	// failing says that the last merge has failed.
	failing atomic.Bool
}

// shareSpending loads what the Budgets of the files have spent, and keeps that up to date in both
// directions until Stop.
func (in *Instance) shareSpending(ctx context.Context) error {
	var files []*spendingFile
	for _, spec := range in.engine.Budgets.Budgets().All {
		origin := Origin{Kind: v1alpha1.KindBudget, Namespace: spec.Namespace, Name: spec.Name}
		i := slices.IndexFunc(in.o.Objects.Origins, origin.SameObject)
		if i < 0 { // It is the one of --budget.
			continue
		}

		path, err := spendingPath(in.o.Objects.Origins[i])
		f := &spendingFile{budgetName: spec.Name, path: path, joint: in.engine.Budgets.Joint(spec.ID)}
		if err == nil {
			err = f.merge(ctx)
		}
		if err != nil {
			return f.explain(err)
		}

		files = append(files, f)
		in.run(ctx, func(ctx context.Context) error {
			f.follow(ctx, in.o.Notify)
			return nil
		})
	}

	in.engine.SpendingState = func() keeper.State {
		if slices.ContainsFunc(files, func(f *spendingFile) bool { return f.failing.Load() }) {
			return keeper.Unavailable
		}
		return keeper.Stored
	}
	return nil
}

// spendingPath derives the file of a Budget from its name and the absolute path of its manifest.
// Users have such files, so the derivation must not change.
func spendingPath(o Origin) (string, error) {
	if info, err := os.Stat(o.File); o.File == "-" || err != nil || !info.Mode().IsRegular() {
		return "", errors.New("it does not come from a regular file, by whose path a later run would find it")
	}

	manifest, err := filepath.Abs(o.File)
	if err != nil {
		return "", err
	}

	dir, err := statedir.Path(spendingDir)
	sum := sha256.Sum256([]byte(o.Namespace + "/" + o.Name + "/" + manifest))
	return filepath.Join(dir, fmt.Sprintf("%.63s-%x.json", o.Name, sum[:8])), err
}

// follow merges at each interval, and once more when ctx ends. While that fails, the run goes on
// counting by itself.
func (f *spendingFile) follow(ctx context.Context, notify func(string)) {
	for tick, last := time.Tick(mergeInterval), false; !last; {
		select {
		case <-ctx.Done():
			last = true
		case <-tick:
		}

		err := f.merge(context.WithoutCancel(ctx))
		if failedBefore := f.failing.Swap(err != nil); err != nil && (last || !failedBefore) {
			notify(fmt.Sprintf("Warning: %v.", f.explain(err)))
		}
	}
}

func (f *spendingFile) merge(ctx context.Context) error {
	if err := os.MkdirAll(filepath.Dir(f.path), 0o700); err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, lockTimeout)
	defer cancel()

	lock := flock.New(f.path + ".lock") // The file itself is replaced by each write.
	if _, err := lock.TryLockContext(ctx, lockPoll); errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("another run has held %s for %s", lock.Path(), lockTimeout)
	} else if err != nil {
		return err
	}
	defer lock.Close() //nolint:errcheck // it has no content

	stored, err := filewatch.Read(f.path, maxAccountBytes)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	err = f.joint.Merge(stored, time.Now(), func(data []byte) error { return atomicfile.WriteExclusive(f.path, data) })
	if errors.Is(err, budget.ErrDamaged) {
		return fmt.Errorf("%s is damaged; delete it to begin at zero", f.path)
	}
	return err
}

func (f *spendingFile) explain(err error) error {
	return fmt.Errorf("%w of the budget %s: %w", ErrSpendingNotKept, f.budgetName, err)
}
