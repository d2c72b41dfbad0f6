//go:build unix

package atomicfile_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/atomicfile"
)

// describe returns the name, the mode and the content of each entry of dir.
func describe(t *testing.T, dir string) string {
	t.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}

	var files []string
	for _, entry := range entries {
		info, _ := entry.Info()
		content, _ := os.ReadFile(filepath.Join(dir, entry.Name()))
		files = append(files, fmt.Sprintf("%s %o %s", entry.Name(), info.Mode().Perm(), content))
	}
	return strings.Join(files, ", ")
}

func TestOnlyTheFileIsLeft(t *testing.T) {
	data := []byte("new")
	endDraft := func(end func(atomicfile.Draft) error) func(string) error {
		return func(path string) error {
			draft, err := atomicfile.NewDraft(path, data, 0o640)
			if err != nil {
				return err
			}
			return end(draft)
		}
	}
	afterKill := func(path string) error {
		leftover := filepath.Join(filepath.Dir(path), "list.partial")
		if err := os.WriteFile(leftover, []byte("half of a longer text"), 0o600); err != nil {
			return err
		}
		return atomicfile.WriteExclusive(path, data)
	}

	for name, c := range map[string]struct {
		change func(path string) error
		want   string
	}{
		"Write":                       {func(path string) error { return atomicfile.Write(path, data) }, "600 new"},
		"WriteExclusive after a kill": {afterKill, "600 new"},
		"Commit":                      {endDraft(atomicfile.Draft.Commit), "640 new"},
		"Discard":                     {endDraft(atomicfile.Draft.Discard), "700 old"},
		"CheckWritable":               {atomicfile.CheckWritable, "700 old"},
	} {
		dir := t.TempDir()
		path := filepath.Join(dir, "list.txt")
		if err := os.WriteFile(path, []byte("old"), 0o700); err != nil {
			t.Fatal(err)
		}

		err := c.change(path)
		if got := describe(t, dir); err != nil || got != "list.txt "+c.want {
			t.Errorf("%s returns %v and leaves %q, want list.txt %s", name, err, got, c.want)
		}
	}
}

func TestAFailedWriteLeavesNothing(t *testing.T) {
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, "taken"), 0o700); err != nil {
		t.Fatal(err)
	}

	for _, write := range []func(string, []byte) error{atomicfile.Write, atomicfile.WriteExclusive} {
		err := write(filepath.Join(dir, "taken"), []byte("secret"))
		if got := describe(t, dir); err == nil || got != "taken 700 " {
			t.Errorf("a write over a directory returns %v and leaves %q", err, got)
		}
	}
}
