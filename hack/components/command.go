package components

import (
	"context"
	"net"
	"os"
	"os/exec"
	"syscall"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/hack/cluster/control"
)

// commandGrace is how long the command may take to exit after SIGTERM.
const commandGrace = 20 * time.Second

// Command is a user's command that runs beside components.
type Command struct {
	// Args is the command line. Env is added to the environment of this process.
	Args, Env []string
	// Socket is the path of the control socket, through which the command can stop, kill and start
	// the Processes.
	Socket    string
	Processes []*Process
}

// Run runs the command with this process's terminal, and returns its error as os/exec does. When
// ctx ends, the command gets SIGTERM and, after twenty seconds, SIGKILL.
func (c Command) Run(ctx context.Context) error {
	listener, err := new(net.ListenConfig).Listen(ctx, "unix", c.Socket)
	if err != nil {
		return err
	}

	served := map[string]control.Component{}
	for _, p := range c.Processes {
		served[p.Name] = p
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() { _ = control.Serve(ctx, listener, served) }()

	cmd := exec.CommandContext(ctx, c.Args[0], c.Args[1:]...)
	cmd.Env = append(os.Environ(), c.Env...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = commandGrace
	return cmd.Run()
}
