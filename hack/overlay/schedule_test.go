package overlay

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestAToolchainThatDoesNotFitIsNamedAndLeftUnchanged(t *testing.T) {
	const source = "package runtime\n"
	goroot := t.TempDir()
	file := filepath.Join(goroot, "src", edits[0].file)
	if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, []byte(source+edits[0].from), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(goroot, "src", edits[1].file), []byte(source), 0o600); err != nil {
		t.Fatal(err)
	}

	if _, err := ExactSchedule(goroot); err == nil || !strings.Contains(err.Error(), edits[1].file) {
		t.Errorf("got %v, want an error that names %s", err, edits[1].file)
	}
	if content, err := os.ReadFile(file); err != nil || string(content) != source+edits[0].from {
		t.Errorf("the toolchain's file has become %q (%v)", content, err)
	}
}
