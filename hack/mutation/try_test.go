package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

func TestTry_CountsOnlyAssertionsAndHangs(t *testing.T) {
	tier.Full(t, "it compiles and runs a test for each case")
	r := &runner{dir: t.TempDir(), minHang: time.Second, passed: map[string]time.Duration{}}
	for name, text := range map[string]string{
		"go.mod": "module m\n",
		"m.go":   "package m\nfunc One() int { return 1 }\n",
		"m_test.go": `package m
import "testing"
func TestOne(t *testing.T) { if One() != 1 { t.Error("wrong") } }
func TestBroken(t *testing.T) { t.Error("always") }
func TestSkipped(t *testing.T) { t.Skip() }
`,
	} {
		if err := os.WriteFile(filepath.Join(r.dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	for _, c := range []struct{ test, sub, to, want string }{
		{"TestOne", "", "return 2", ""},
		{"TestOne", "", "select {}", ""},
		{"TestOne", "", "return 2 - 1", "still passes"},
		{"TestOne", "", "return *(*int)(nil)", "crashed"},
		{"TestOne", "", "return nothing", "did not run"},
		{"TestOne", "/absent", "return 2", "does not pass without"},
		{"TestBroken", "", "return 2", "does not pass without"},
		{"TestSkipped", "", "return 2", "does not pass without"},
		{"TestAbsent", "", "return 2", "does not pass without"},
	} {
		err := r.try(t.Context(), mutant{file: "m.go", from: "return 1", to: c.to, pkg: ".", test: c.test, sub: c.sub})
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s%s with %q: got %v, want %q", c.test, c.sub, c.to, err, c.want)
		}
	}
}

func TestTry_EndsWhatATestLeavesRunning(t *testing.T) {
	tier.Full(t, "it compiles and runs a test")
	if _, err := os.Stat("/proc/self/environ"); err != nil {
		t.Skip("orphans are found through /proc, which only Linux has")
	}

	r := &runner{dir: t.TempDir()}
	for name, text := range map[string]string{
		"go.mod": "module m\n",
		"m_test.go": `package m
import ("fmt"; "os/exec"; "testing")
func TestLeaves(t *testing.T) {
	server := exec.Command("sleep", "100")
	if err := server.Start(); err != nil { t.Fatal(err) }
	fmt.Printf("started /proc/%d/cmdline\n", server.Process.Pid)
}
`,
	} {
		if err := os.WriteFile(filepath.Join(r.dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	out, failed := r.test(t.Context(), mutant{pkg: ".", test: "TestLeaves"}, time.Minute)
	path := regexp.MustCompile(`/proc/\d+/cmdline`).FindString(out)
	if failed || path == "" {
		t.Fatal(out)
	}

	eventually.True(t, "the end of the server", func() bool {
		command, _ := os.ReadFile(path)
		return len(command) == 0
	})
}
