//go:build linux

package local_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/instancelock"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

func (w *world) file(id, suffix string) string { return filepath.Join(w.dir, path.Base(id)+suffix) }

// recorded holds the fields of a state file that the tests use.
type recorded struct {
	Listen, Exit string
	Port         int
}

func (w *world) record(id string) (r recorded) {
	w.t.Helper()
	data, err := os.ReadFile(w.file(id, ".json"))
	must(w.t, err)
	must(w.t, json.Unmarshal(data, &r))
	return r
}

// processes finds the proxy processes of this test's state directory by their command lines.
func (w *world) processes() map[string][]int {
	found := map[string][]int{}
	lines, _ := filepath.Glob("/proc/[0-9]*/cmdline")
	for _, line := range lines {
		data, _ := os.ReadFile(line)
		for arg := range strings.SplitSeq(string(data), "\x00") {
			if file, ok := strings.CutPrefix(arg, "--state-file="+w.dir+"/"); ok {
				pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(line)))
				name := strings.TrimSuffix(file, ".json")
				found[name] = append(found[name], pid)
			}
		}
	}
	return found
}

// pid returns the process that holds the lock on the state file of id, or 0 if the file is not locked.
func (w *world) pid(id string) int {
	w.t.Helper()
	f, err := os.Open(w.file(id, ".json"))
	if os.IsNotExist(err) {
		return 0
	}

	must(w.t, err)
	defer f.Close()
	pid, _, err := instancelock.Holder(f)
	must(w.t, err)
	return pid
}

// kill ends the process of id and waits until the kernel has dropped its lock.
func (w *world) kill(id string) {
	w.t.Helper()
	must(w.t, syscall.Kill(w.pid(id), syscall.SIGKILL))
	eventually.True(w.t, "the lock being dropped", func() bool { return w.pid(id) == 0 })
}

// leftovers lists the remaining files and processes, each prefixed with the ID of its instance.
func (w *world) leftovers() (left []string) {
	w.t.Helper()
	entries, err := os.ReadDir(w.dir)
	if err != nil && !os.IsNotExist(err) {
		w.t.Fatalf("%v", err)
	}

	for _, e := range entries {
		name, _, _ := strings.Cut(e.Name(), ".")
		left = append(left, "hosts/"+host+"/processes/"+name+" file "+e.Name())
	}

	for name, pids := range w.processes() {
		left = append(left, fmt.Sprintf("hosts/%s/processes/%s processes %v", host, name, pids))
	}
	return left
}

func (w *world) nothingLeft(when string) {
	w.t.Helper()
	if left := w.leftovers(); len(left) > 0 {
		w.t.Errorf("%s there is left: %s", when, strings.Join(left, "; "))
	}
}

func must(t interface {
	Helper()
	Fatalf(format string, args ...any)
}, err error) {
	t.Helper()
	if err != nil {
		t.Fatalf("%v", err)
	}
}
