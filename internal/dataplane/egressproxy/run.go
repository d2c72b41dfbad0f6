// Package egressproxy runs one forward proxy as a process: its flags, credentials file, state file
// and readiness signal.
package egressproxy

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/go-logr/logr"
	"github.com/go-logr/logr/funcr"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/version"
)

const (
	exitOK      = 0
	exitFailure = 1
	exitUsage   = 2
	exitState   = 3
)

// Run is the egress-proxy command. It blocks until a signal ends it and returns the exit code.
func Run(args []string, stdout, stderr io.Writer) int {
	// The process outlives its parent: neither a closed terminal nor a closed log pipe is a reason
	// to end.
	signal.Ignore(syscall.SIGHUP, syscall.SIGPIPE)
	stop := make(chan os.Signal, 2)
	signal.Notify(stop, syscall.SIGTERM, syscall.SIGINT)
	defer signal.Stop(stop)

	opts, err := parse(args, stderr)
	switch {
	case errors.Is(err, flag.ErrHelp):
		return exitOK
	case err == nil && opts.version:
		fmt.Fprintln(stdout, version.Line("egress-proxy"))
		return exitOK
	}

	if err == nil {
		err = opts.validate()
	}
	ready, readyErr := openReady(opts.readyFD)
	if err == nil {
		err = readyErr
	}
	if err != nil {
		ready.failed(err)
		fmt.Fprintln(stderr, "egress-proxy:", oneLine(err))
		return exitUsage
	}

	p := &process{opts: opts, ready: ready, stop: stop, log: newLogger(stderr, opts.accessLog)}
	if err := p.run(); err != nil {
		ready.failed(err)
		p.log.Error(err, "stopped")
		if _, ok := errors.AsType[stateError](err); ok {
			return exitState
		}
		return exitFailure
	}
	return exitOK
}

func newLogger(w io.Writer, access bool) logr.Logger {
	verbosity := 0
	if access {
		verbosity = 1
	}
	return funcr.NewJSON(func(line string) { fmt.Fprintln(w, line) },
		funcr.Options{LogTimestamp: true, Verbosity: verbosity})
}

// oneLine returns the text of err on one line, so that it does not look like two messages.
func oneLine(err error) string {
	return strings.Join(strings.Fields(err.Error()), " ")
}
