// Package valkeytest runs a real Valkey or Redis server on loopback.
package valkeytest

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/installed"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/ports"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

var errNotInstalled = errors.New("neither valkey-server nor redis-server is on PATH; hack/install test installs one")

// programs returns the names of the servers, with the preferred one first.
func programs() []string { return []string{"valkey-server", "redis-server"} }

// Server is a server that saves nothing unless told to.
type Server struct {
	Address string
	// Client is connected without credentials.
	Client *redis.Client
	// Process is the running server.
	Process *os.Process

	dir  string
	args []string
	cmd  *exec.Cmd
}

// New starts a server that is stopped when the test ends. Without one on PATH it skips the test, or
// fails if REQUIRE_VALKEY is set.
func New(t testing.TB, config string, args ...string) *Server {
	t.Helper()
	tier.Standard(t)
	if _, ok := installed.Find(t, programs()...); !ok && os.Getenv("REQUIRE_VALKEY") != "" {
		t.Fatal("REQUIRE_VALKEY is set, and ", errNotInstalled)
	}
	installed.Need(t, programs()...)

	s, err := Start(t.TempDir(), ports.Address(t), config, args...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		s.Kill()
		_ = s.Client.Close()
	})
	return s
}

// NewCluster is like New, but the server runs in cluster mode, and has no slots yet.
func NewCluster(t testing.TB) *Server {
	t.Helper()
	return New(t, fmt.Sprintf("cluster-enabled yes\ncluster-port %d", ports.Reserve(t)))
}

// Start starts a server with its files in dir and further lines of configuration, and waits until
// it responds.
func Start(dir, address, config string, args ...string) (*Server, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}

	file := filepath.Join(dir, "server.conf")
	if err := os.WriteFile(file,
		fmt.Appendf(nil, "bind %s\nport %s\ndir %q\nsave \"\"\nlogfile server.log\n%s\n", host, port, dir, config),
		0o600); err != nil {
		return nil, err
	}

	s := &Server{Address: address, dir: dir, args: append([]string{file}, args...)}
	s.Client = redis.NewClient(&redis.Options{Addr: address, ReadTimeout: time.Minute, DialerRetries: 1})
	if err := s.Restart(); err != nil {
		return nil, errors.Join(err, s.Client.Close()) // An open client has goroutines.
	}
	return s, nil
}

// Restart starts the server again after Kill, with what it has last saved.
func (s *Server) Restart() error {
	names := programs()
	i := slices.IndexFunc(names, func(name string) bool { _, err := exec.LookPath(name); return err == nil })
	if i < 0 {
		return errNotInstalled
	}
	program := names[i]

	ctx, cancel := context.WithTimeout(context.Background(), 40*time.Second)
	defer cancel()

	s.cmd = exec.CommandContext(context.WithoutCancel(ctx), program, s.args...)
	if err := s.cmd.Start(); err != nil {
		return err
	}

	s.Process = s.cmd.Process
	var err error
	for tick := time.Tick(10 * time.Millisecond); ctx.Err() == nil; <-tick {
		if err = s.Client.Ping(ctx).Err(); err == nil || strings.HasPrefix(err.Error(), "NOAUTH") {
			return nil
		}
	}

	s.Kill()
	log, _ := os.ReadFile(filepath.Join(s.dir, "server.log"))
	return fmt.Errorf("%s does not respond: %w\n%s", program, err, log)
}

// Kill ends the server at once.
func (s *Server) Kill() {
	_ = s.cmd.Process.Kill() // it may have ended
	_ = s.cmd.Wait()
}

// Do sends a command and fails the test on an error.
func (s *Server) Do(t testing.TB, command ...any) any {
	t.Helper()
	reply, err := s.Client.Do(t.Context(), command...).Result()
	if err != nil {
		t.Fatalf("%v: %v", command, err)
	}
	return reply
}
