package main

import (
	"os"
	"strings"
	"testing"
)

func TestACallThatOnlyUnixHasFailsForWindows(t *testing.T) {
	t.Chdir(t.TempDir())
	for name, content := range map[string]string{
		"go.mod":  "module example.test/kill\n",
		"main.go": "package main\n\nimport \"syscall\"\n\nfunc main() { syscall.Kill(0, 0) }\n",
	} {
		if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	if err := check("darwin_arm64", "."); err != nil {
		t.Errorf("macOS: %v", err)
	}
	if err := check("windows_amd64", "."); err == nil || !strings.Contains(err.Error(), "main.go:5:23: undefined: syscall.Kill") {
		t.Errorf("Windows: got %v, want the place of the call", err)
	}
}
