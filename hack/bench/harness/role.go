package harness

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"runtime/pprof"
	"syscall"
	"time"
)

// Role is a child process that runs this same program with other arguments. It executes one command
// at a time, which it receives as JSON.
type Role struct {
	cmd *exec.Cmd
	in  io.WriteCloser
	out *json.Decoder
}

// Nothing is a command or a response without content.
type Nothing struct{}

// StartRole starts a role, and waits until it calls Obey. The value that the role passes to Obey is
// decoded into ready.
func StartRole(ctx context.Context, ready any, args ...string) (*Role, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}

	r := &Role{cmd: exec.CommandContext(ctx, self, args...)}
	r.cmd.Stderr = os.Stderr
	if r.in, err = r.cmd.StdinPipe(); err != nil {
		return nil, err
	}
	out, err := r.cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	r.out = json.NewDecoder(out)

	if err := r.cmd.Start(); err != nil {
		return nil, err
	}
	return r, r.named(r.out.Decode(ready))
}

// Tell sends a command and waits for the response.
func (r *Role) Tell(command, response any) error {
	if err := json.NewEncoder(r.in).Encode(command); err != nil {
		return r.named(err)
	}
	return r.named(r.out.Decode(response))
}

// End closes the role's standard input and waits for it to exit.
func (r *Role) End() error { return r.named(errors.Join(r.in.Close(), r.cmd.Wait())) }

func (r *Role) named(err error) error {
	if err != nil {
		return fmt.Errorf("%s: %w", r.cmd.Args[1], err)
	}
	return nil
}

// Obey runs in the child process of a Role. It sends ready, and then responds to commands until
// standard input ends or do fails. With BENCH_PROFILE=path, it writes a CPU profile of that time to
// path.<role>.<pid>.
func Obey[Command, Response any](ready any, do func(Command) (Response, error)) error {
	signal.Reset() // Waiting for a command ignores the context of Main.
	if path := os.Getenv("BENCH_PROFILE"); path != "" {
		f, err := os.Create(fmt.Sprint(path, ".", os.Args[1], ".", os.Getpid()))
		if err != nil {
			return err
		}
		if err := pprof.StartCPUProfile(f); err != nil {
			return err
		}
		defer pprof.StopCPUProfile()
	}

	in, out := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for response := ready; ; {
		if err := out.Encode(response); err != nil {
			return err
		}

		var c Command
		err := in.Decode(&c)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}

		if response, err = do(c); err != nil {
			return err
		}
	}
}

// CPUTime returns the CPU time that all threads of this process have used so far.
func CPUTime() time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		panic(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
