//go:build linux

package local_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"go.uber.org/goleak"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/programs"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

// binary is the real egress-proxy, built once.
var binary string

func TestMain(m *testing.M) {
	if os.Getenv(helperEnv) != "" {
		os.Exit(help())
	}
	pretend(filepath.Base(os.Args[0]))
	dir, err := os.MkdirTemp("", "epx-local-bin-")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}

	binary = filepath.Join(dir, "egress-proxy")
	if tier.Quick() {
		binary = os.Args[0] // the tests of the configuration only need an executable file
	} else if err := programs.Install(context.Background(), dir, "egress-proxy"); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}

	goleak.VerifyTestMain(m, goleak.Cleanup(func(code int) {
		_ = os.RemoveAll(dir)
		os.Exit(code)
	}))
}
