// Package operator reads the options of the operator and wires its components together.
package operator

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"runtime"
	"runtime/debug"

	"github.com/go-logr/logr"
	"github.com/go-logr/zapr"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"k8s.io/klog/v2"
	ctrl "sigs.k8s.io/controller-runtime"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/installations"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/providersetup"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/scratch"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/version"
	"github.com/egress-proxies/egress-proxies-operator/internal/telemetry/tracing/export"
)

// gcPercent is the default of GOGC. The fleet makes the heap large and long-lived, so with Go's 100 the room for garbage would be the
// largest part of the process.
const gcPercent = 45

// Run is the operator command. It blocks until ctx ends and returns the exit code. It sets the loggers of the whole process.
func Run(ctx context.Context, args []string, env func(string) (string, bool), stdout, stderr io.Writer) int {
	if len(args) == 2 && args[0] == installations.DestroyCommand {
		ctrl.SetLogger(logr.Discard())
		return destroyInstallations(ctx, args[1], env, stderr) //nolint:gosec // the length is checked above
	}
	if len(args) == 1 && args[0] == providersetup.Command {
		ctrl.SetLogger(logr.Discard())
		return setUpProvider(ctx, os.Stdin, stdout, stderr)
	}
	o, err := parse(args, env, stderr)
	switch {
	case errors.Is(err, flag.ErrHelp):
		return 0
	case err != nil:
		fmt.Fprintln(stderr, "operator:", err)
		return 2
	case o.version:
		fmt.Fprintln(stdout, version.Line("operator"))
		return 0
	}
	if o.pprofAddress == "0" {
		runtime.MemProfileRate = 0 // samples that nobody can read take a MiB
	}
	if _, set := env("GOGC"); !set {
		debug.SetGCPercent(gcPercent)
	}
	z, err := newLogger(o)
	if err != nil {
		fmt.Fprintln(stderr, "operator:", err)
		return 1
	}
	log := zapr.NewLoggerWithOptions(z, zapr.LogInfoLevel("v"))
	// What libraries say through the standard logger: strangers can make HTTP servers say something any time.
	restore, err := zap.RedirectStdLogAt(z.With(zap.Int("v", 1)), zapcore.DebugLevel)
	if err != nil {
		fmt.Fprintln(stderr, "operator:", err)
		return 1
	}
	defer restore()
	ctrl.SetLogger(log)
	klog.SetLogger(log)
	defer ownTemporaryFiles(log)()
	finish, spans, err := startTracing(ctx, log, env, stdout)
	if err != nil {
		fmt.Fprintln(stderr, "operator:", err)
		return 1
	}
	defer finish()
	if err := operate(ctrl.LoggerInto(ctx, log), o, spans); err != nil {
		fmt.Fprintln(stderr, "operator:", err)
		return 1
	}
	return 0
}

// startTracing sends spans to where OpenTelemetry's variables say, and returns what sends the last of them, and what tells what
// becomes of them.
func startTracing(ctx context.Context, log logr.Logger, env func(string) (string, bool), out io.Writer) (finish func(), spans *export.Counts, err error) {
	spans = &export.Counts{}
	finish, err = export.Start(ctx, export.Read(env), export.Options{
		Service: "egress-proxies-operator", Version: version.Text(), Out: out, Log: log.WithName("tracing"), Counts: spans,
	})
	return finish, spans, err
}

// ownTemporaryFiles gives the process a folder of its own for temporary files, and returns what removes it. Not every provider
// needs one, so that there can be none is said and no more.
func ownTemporaryFiles(log logr.Logger) (remove func()) {
	folder, err := scratch.New(os.TempDir())
	if folder != nil {
		err = errors.Join(err, os.Setenv("TMPDIR", folder.Path))
	}
	if err != nil {
		log.Info("WARNING: temporary files", "error", err.Error())
	}
	return func() {
		if folder != nil {
			_ = folder.Close() // the next process removes what stays
		}
	}
}
