// Package control lets a command that runs inside a test cluster, or against a test hypervisor,
// stop, kill, start, pause and resume its components.
//
// The protocol is line-based and runs over a Unix socket. Each request gets one response, in order:
//
//	stop|kill|start|pause|resume COMPONENT
//	ok | error: TEXT
package control

import (
	"context"
	"fmt"
	"strings"
)

// EnvSocket is the environment variable that gives the command the path of the socket.
const EnvSocket = "E2E_CLUSTER_CONTROL"

// Component is a process that can be stopped and restarted.
type Component interface {
	// Stop sends SIGTERM and returns when the process has exited. It fails if the process is not
	// running.
	Stop(context.Context) error
	// Kill is Stop with SIGKILL.
	Kill(context.Context) error
	// Pause freezes the process with SIGSTOP. It fails if the process is not running.
	Pause(context.Context) error
	// Resume lets a paused process continue. It fails if the process is not running.
	Resume(context.Context) error
	// Start returns when the component reports that it is healthy. It fails if the component is
	// already running.
	Start(context.Context) error
}

// maxLine is the maximum length of a request or a response, in bytes.
const maxLine = 4096

// serveLine carries out one request and returns the response.
func serveLine(ctx context.Context, line string, components map[string]Component) string {
	verb, name, ok := strings.Cut(strings.TrimSpace(line), " ")
	if !ok {
		return fmt.Sprintf("error: want VERB COMPONENT, got %q", line)
	}
	c, ok := components[name]
	if !ok {
		return fmt.Sprintf("error: no component %q", name)
	}

	var do func(context.Context) error
	switch verb {
	case "stop":
		do = c.Stop
	case "kill":
		do = c.Kill
	case "start":
		do = c.Start
	case "pause":
		do = c.Pause
	case "resume":
		do = c.Resume
	default:
		return fmt.Sprintf("error: no verb %q: stop, kill, start, pause and resume are", verb)
	}

	if err := do(ctx); err != nil {
		return "error: " + strings.ReplaceAll(err.Error(), "\n", "; ")
	}
	return "ok"
}
