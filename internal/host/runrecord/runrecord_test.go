//go:build unix

package runrecord

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

var sample = Record{API: "http://127.0.0.1:8090", Token: "secret", Namespace: "default", Program: "scrapy"}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newDir(t *testing.T) Dir {
	d := filepath.Join(t.TempDir(), dirName)
	must(t, os.Mkdir(d, 0o700))
	return Dir(d)
}

func list(t *testing.T, d Dir) []Run {
	t.Helper()
	runs, err := d.List()
	must(t, err)
	return runs
}

// publish publishes the sample until the test ends, and returns the only run of d.
func publish(t *testing.T, d Dir) (_ Run, withdraw func()) {
	t.Helper()
	record, err := d.Publish(sample)
	must(t, err)
	withdraw = func() { record.End(Ending{}) }
	t.Cleanup(withdraw)

	runs := list(t, d)
	if len(runs) != 1 {
		t.Fatalf("the runs are %+v", runs)
	}
	return runs[0], withdraw
}

func TestPublish_IsPrivateAndLeavesNothing(t *testing.T) {
	home := t.TempDir()
	t.Setenv("HOME", home)
	t.Setenv("XDG_STATE_HOME", "")
	d, err := DefaultDir()
	must(t, err)

	run, withdraw := publish(t, d)
	if run.PID != os.Getpid() || run.Record != sample || run.Unusable != nil || run.Ended() {
		t.Errorf("the run is %+v", run)
	}
	for path, want := range map[string]os.FileMode{run.path: 0o600, string(d): 0o700} {
		if info, err := os.Stat(path); err != nil || info.Mode().Perm() != want {
			t.Errorf("%s is %v, %v; want the mode %o", path, info, err, want)
		}
	}

	withdraw()
	if left, _ := os.ReadDir(home); len(left) > 0 || len(list(t, d)) > 0 || !run.Ended() {
		t.Errorf("after the end, the home directory has %v, and Ended is %t", left, run.Ended())
	}
}

func TestPublish_RemovesOnlyStaleRecords(t *testing.T) {
	d := newDir(t)
	first, withdraw := publish(t, d)
	record, err := os.ReadFile(first.path)
	must(t, err)
	withdraw()
	must(t, os.Mkdir(string(d), 0o700))

	// The process with the ID 1 exists, but is no run.
	in := func(name string) string { return filepath.Join(string(d), name) }
	longAgo := time.Now().Add(-time.Hour)
	must(t, errors.Join(
		os.WriteFile(in("run-1-KILLED.json"), record, 0o600),
		os.WriteFile(in("run-1-NEVERWRITTEN.json"), nil, 0o600),
		os.Chtimes(in("run-1-NEVERWRITTEN.json"), longAgo, longAgo),
		os.WriteFile(in("run-1-STARTING.json"), nil, 0o600),
		syscall.Mkfifo(in("run-1-PIPE.json"), 0o600),
		os.WriteFile(in("notes.json"), record, 0o600),
	))

	second, err := d.Publish(sample)
	must(t, err)
	second.End(Ending{})

	left, _ := filepath.Glob(in("*"))
	if want := []string{in("notes.json"), in("run-1-PIPE.json"), in("run-1-STARTING.json")}; !slices.Equal(left, want) {
		t.Errorf("%v are left; want %v", left, want)
	}
	if runs := list(t, d); len(runs) > 0 {
		t.Errorf("the runs are %+v", runs)
	}
}

func TestList_SaysWhyARunningRunCannotBeUsed(t *testing.T) {
	d := newDir(t)
	run, _ := publish(t, d)
	data, err := os.ReadFile(run.path)
	must(t, err)
	record := string(data)
	with := func(old, replacement string) string { return strings.Replace(record, old, replacement, 1) }

	for name, c := range map[string]struct {
		content string
		want    error
	}{
		"a new field":      {with("{", `{"more":[1],`), nil},
		"a later version":  {`{"version":2,"api":{"socket":"/run/epx"}}`, errLaterVersion},
		"half of it":       {record[:len(record)/2], errDamaged},
		"no token":         {with("secret", ""), errDamaged},
		"a remote address": {with("127.0.0.1", "192.0.2.1"), errDamaged},
		"too long":         {with("scrapy", strings.Repeat("x", maxRecordBytes)), errDamaged},
		"another network":  {with(`"network":"`, `"network":"other`), errElsewhere},
	} {
		must(t, os.WriteFile(run.path, []byte(c.content), 0o600))
		runs := list(t, d)
		if len(runs) != 1 || !errors.Is(runs[0].Unusable, c.want) || (runs[0].Token != "") != (c.want == nil) {
			t.Errorf("%s: the runs are %+v; want the reason %v", name, runs, c.want)
		}
	}
}

func TestDir_IsNotUsedIfAnotherUserCouldFillIt(t *testing.T) {
	for name, spoil := range map[string]func(t *testing.T, path string) error{
		"the group can write": func(_ *testing.T, path string) error { return os.Chmod(path, 0o770) },
		"everyone can write":  func(_ *testing.T, path string) error { return os.Chmod(path, 0o707|os.ModeSticky) },
		"another owner":       giveAway,
		"a link": func(_ *testing.T, path string) error {
			return errors.Join(os.Rename(path, path+"-moved"), os.Symlink(path+"-moved", path))
		},
	} {
		t.Run(name, func(t *testing.T) {
			d := newDir(t)
			publish(t, d)
			must(t, spoil(t, string(d)))

			if runs, err := d.List(); err == nil || len(runs) > 0 {
				t.Errorf("the runs are %+v, and the error is %v", runs, err)
			}
			if _, err := d.Publish(sample); err == nil || !strings.Contains(err.Error(), string(d)) {
				t.Errorf("the error of Publish is %v", err)
			}
		})
	}
}

func TestList_IgnoresARecordThatIsNotTheUsersAlone(t *testing.T) {
	for name, spoil := range map[string]func(t *testing.T, path string) error{
		"others can write": func(_ *testing.T, path string) error { return os.Chmod(path, 0o602) },
		"another owner":    giveAway,
	} {
		t.Run(name, func(t *testing.T) {
			d := newDir(t)
			run, _ := publish(t, d)
			must(t, spoil(t, run.path))

			if runs := list(t, d); len(runs) > 0 {
				t.Errorf("the runs are %+v", runs)
			}
		})
	}
}

func giveAway(t *testing.T, path string) error {
	err := os.Chown(path, os.Geteuid()+1, -1)
	if err != nil {
		t.Skip("only root can give a file to another user:", err)
	}
	return nil
}

func TestPublish_SurvivesOtherRunsThatStartAndEnd(t *testing.T) {
	d := newDir(t)
	var running sync.WaitGroup
	for i := range 4 {
		own := sample
		own.Program = fmt.Sprint("crawler-", i)
		running.Go(func() {
			for range 50 {
				record, err := d.Publish(own)
				if err != nil {
					t.Error(err)
					return
				}

				runs, err := d.List()
				if !slices.ContainsFunc(runs, func(r Run) bool { return r.Record == own }) {
					t.Errorf("%s is not among %+v: %v", own.Program, runs, err)
				}
				record.End(Ending{})
			}
		})
	}
	running.Wait()
}

func TestFollower_GetsTheEndingOfARunThatHasWithdrawnItsRecord(t *testing.T) {
	d, want := newDir(t), Ending{Outcome: "succeeded", Messages: []string{"3 pages"}}
	record, err := d.Publish(sample)
	must(t, err)
	run := list(t, d)[0]
	follower, err := run.Follow()
	must(t, err)
	defer follower.Close()

	record.Withdraw()
	if !run.Ended() {
		t.Error("the run has not ended")
	}
	go record.End(want)
	if got := follower.Await(t.Context()); got.Outcome != want.Outcome || !slices.Equal(got.Messages, want.Messages) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
