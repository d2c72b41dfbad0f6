// Package isolated runs a test in Linux namespaces of its own. Its network has only loopback, so a
// test can ask a proxy for metadata and public addresses and reach none of them, even if the
// proxy's guard is broken. Its mounts and host name are private too.
//
//	if !isolated.Inside() {
//		isolated.Rerun(t)
//		return
//	}
package isolated

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

// outerNetwork is the variable in which Rerun names the network namespace that the test has left.
const outerNetwork = "TEST_OUTER_NETWORK"

// setUp runs as root of the new namespaces, and then becomes the test.
const setUp = `ip link set lo up && exec "$@"`

// Inside reports whether Rerun has started this process.
func Inside() bool {
	outer := os.Getenv(outerNetwork)
	own, err := os.Readlink("/proc/self/ns/net")
	return err == nil && outer != "" && own != outer
}

// Rerun runs the top-level test t in a child process in new namespaces, and blocks until it has
// that result. The child gets this process's flags and environment. The test is skipped if the
// namespaces cannot be created, which needs root, unshare and ip.
func Rerun(t *testing.T) {
	t.Helper()
	tier.Standard(t)
	run := func(args ...string) ([]byte, error) {
		outer, err := os.Readlink("/proc/self/ns/net")
		if err != nil {
			return nil, err
		}

		cmd := exec.CommandContext(t.Context(), "unshare",
			append([]string{"--net", "--mount", "--uts", "sh", "-c", setUp, "sh"}, args...)...)
		cmd.Env = append(os.Environ(), outerNetwork+"="+outer)
		cmd.WaitDelay = time.Second
		return cmd.CombinedOutput()
	}

	if out, err := run("true"); err != nil {
		t.Skipf("cannot create namespaces, which needs root, unshare and ip: %v: %s", err, out)
	}

	var args []string
	for _, arg := range os.Args {
		// The other flags of go test name files that only this process may write.
		if !strings.HasPrefix(arg, "-test.") || strings.HasPrefix(arg, "-test.timeout=") {
			args = append(args, arg)
		}
	}

	out, err := run(append(args, "-test.v", "-test.run=^"+regexp.QuoteMeta(t.Name())+"$")...)
	for line := range bytes.Lines(out) {
		if bytes.HasPrefix(line, []byte("bench ")) { // make bench prints no log.
			fmt.Printf("%s", line)
		}
	}

	// The indentation keeps go test from taking the child's results for this process's.
	text := bytes.ReplaceAll(out, []byte("\n"), []byte("\n| "))
	switch {
	case err == nil && bytes.Contains(out, []byte("--- PASS: "+t.Name()+" ")):
		t.Logf("%s", text)
	case err == nil && bytes.Contains(out, []byte("--- SKIP: "+t.Name()+" ")):
		t.Skipf("%s", text)
	default:
		t.Fatalf("in its own namespaces: %v\n%s", err, text)
	}
}
