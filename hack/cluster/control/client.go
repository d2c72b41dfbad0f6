package control

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
)

// Client sends requests to the control socket of the cluster or hypervisor that a command runs in.
type Client struct{ socket string }

// FromEnv returns a client for the cluster that this process runs in. Outside a cluster, it returns
// an error.
func FromEnv() (Client, error) {
	socket := os.Getenv(EnvSocket)
	if socket == "" {
		return Client{}, fmt.Errorf("%s is not set: this does not run inside of hack/cluster", EnvSocket)
	}
	return Client{socket}, nil
}

// At returns a client for the server that listens on socket.
func At(socket string) Client { return Client{socket} }

// Stop ends the component with SIGTERM and returns when it has ended.
func (c Client) Stop(ctx context.Context, component string) error {
	return c.ask(ctx, "stop", component)
}

// Kill ends the component with SIGKILL and returns when it has ended.
func (c Client) Kill(ctx context.Context, component string) error {
	return c.ask(ctx, "kill", component)
}

// Start starts a component after Stop or Kill, and returns when it reports that it is healthy.
func (c Client) Start(ctx context.Context, component string) error {
	return c.ask(ctx, "start", component)
}

// Pause freezes the component, which simulates a host that hangs.
func (c Client) Pause(ctx context.Context, component string) error {
	return c.ask(ctx, "pause", component)
}

// Resume lets a paused component continue.
func (c Client) Resume(ctx context.Context, component string) error {
	return c.ask(ctx, "resume", component)
}

// Ask sends a request with any verb and returns when the server has carried it out.
func (c Client) Ask(ctx context.Context, verb, component string) error {
	return c.ask(ctx, verb, component)
}

func (c Client) ask(ctx context.Context, verb, component string) error {
	var d net.Dialer
	conn, err := d.DialContext(ctx, "unix", c.socket)
	if err != nil {
		return err
	}
	defer conn.Close() //nolint:errcheck // the response has been read by then
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	defer stop()

	if _, err := fmt.Fprintf(conn, "%s %s\n", verb, component); err != nil {
		return err
	}

	answer := bufio.NewScanner(conn)
	answer.Buffer(make([]byte, 0, maxLine), maxLine)
	if !answer.Scan() {
		return fmt.Errorf("%s %s: no answer: %w", verb, component, errors.Join(answer.Err(), context.Cause(ctx)))
	}
	if text, failed := strings.CutPrefix(answer.Text(), "error: "); failed {
		return fmt.Errorf("%s %s: %s", verb, component, text)
	}
	return nil
}
