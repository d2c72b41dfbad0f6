package cli

import (
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
)

func TestCopyTo_LeavesOneProgramThatEveryUserCanRun(t *testing.T) {
	isolate(t)
	dir := t.TempDir()
	self, err := os.Stat(os.Args[0])
	if err != nil {
		t.Fatal(err)
	}

	// An init container that is restarted finds its earlier copy.
	path := writeFile(t, dir, self.Name(), "an earlier copy")
	if code, _, notes := offline(t, "", "copy-to", dir); code != 0 {
		t.Fatalf("it exits with %d: %s", code, notes)
	}
	copied, err := os.Stat(path)
	if err != nil || copied.Size() != self.Size() || runtime.GOOS != "windows" && copied.Mode().Perm() != 0o755 {
		t.Errorf("the copy is %+v: %v", copied, err)
	}
	if files, _ := os.ReadDir(dir); len(files) != 1 {
		t.Errorf("the directory has %v", files)
	}

	code, _, notes := offline(t, "", "copy-to", filepath.Join(dir, "missing"))
	if code != exit.Invalid || !strings.Contains(notes, "is not a directory") {
		t.Errorf("without the directory, it exits with %d: %s", code, notes)
	}
}
