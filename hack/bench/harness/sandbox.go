package harness

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"

	"github.com/redis/go-redis/v9/logging"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/freeport"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/valkeytest"
)

// Sandbox is a temporary directory, together with the ports and processes that are cleaned up with it.
type Sandbox struct {
	Dir string
	// Output receives what launched programs write. Nil discards it.
	Output  io.Writer
	closers []func() error
}

// InSandbox calls use with a new sandbox, and cleans up afterwards.
func InSandbox(use func(*Sandbox) error) (err error) {
	s := &Sandbox{}
	if s.Dir, err = os.MkdirTemp("", "bench-"); err != nil {
		return err
	}

	defer func() {
		for _, closer := range slices.Backward(s.closers) {
			err = errors.Join(err, closer())
		}
		err = errors.Join(err, os.RemoveAll(s.Dir))
	}()
	return use(s)
}

// OnClose adds a step to the cleanup. The last one runs first.
func (s *Sandbox) OnClose(closer func() error) { s.closers = append(s.closers, closer) }

// File returns the path of a file in the sandbox.
func (s *Sandbox) File(name string) string { return filepath.Join(s.Dir, name) }

// Address reserves a loopback address for a child process.
func (s *Sandbox) Address() (string, error) {
	port, release, err := freeport.Reserve()
	if err == nil {
		s.OnClose(func() error { release(); return nil })
	}
	return fmt.Sprint("127.0.0.1:", port), err
}

// Build compiles programs of this repository into the sandbox, in the form in which they are
// shipped. The working directory must be the repository's root.
func (s *Sandbox) Build(ctx context.Context, packages ...string) error {
	args := []string{"build", "-trimpath", "-tags=grpcnotrace", "-ldflags", "-s -w", "-o", s.Dir + "/"}
	cmd := exec.CommandContext(ctx, "go", append(args, packages...)...)
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("go build: %w\n%s", err, out)
	}
	return nil
}

// Valkey starts an empty server and returns its address.
func (s *Sandbox) Valkey() (string, error) {
	address, err := s.Address()
	if err != nil {
		return "", err
	}

	logging.Disable() // The client logs its attempts to connect while the server starts.
	server, err := valkeytest.Start(s.Dir, address, "")
	if err != nil {
		return "", err
	}
	s.OnClose(func() error { server.Kill(); return server.Client.Close() })
	return address, nil
}
