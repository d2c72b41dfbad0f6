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

// gcPercent is the operator's default for GOGC. The fleet makes the heap large and long-lived, so
// with Go's default of 100 the headroom for garbage would be the largest part of the process's
// memory.
const gcPercent = 45

// Run is the operator command. It blocks until ctx ends and returns the exit code. It sets the
// loggers of the whole process.
func Run(ctx context.Context, args []string, env func(string) (string, bool), stdout, stderr io.Writer) int {
	if len(args) == 2 && args[0] == installations.DestroyCommand {
		ctrl.SetLogger(logr.Discard())
		return destroyInstallations(ctx, args[1], env, stderr)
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
		// Without pprof, the memory profile cannot be read, and its samples would take a MiB.
		runtime.MemProfileRate = 0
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
	// Log the output of the standard logger, which libraries use, at debug level, because any
	// client can make an HTTP server write to it at any time.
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

// startTracing exports spans to the destination that OpenTelemetry's environment variables name.
// finish flushes the remaining spans, and spans counts the results of the export.
func startTracing(
	ctx context.Context, log logr.Logger, env func(string) (string, bool), out io.Writer,
) (finish func(), spans *export.Counts, err error) {
	spans = &export.Counts{}
	finish, err = export.Start(ctx, export.Read(env), export.Options{
		Service: "egress-proxies-operator", Version: version.Text(), Out: out,
		Log: log.WithName("tracing"), Counts: spans,
	})
	return finish, spans, err
}

// ownTemporaryFiles gives the process its own directory for temporary files, and returns a function
// that removes the directory. Not every provider needs temporary files, so a failure is only
// logged.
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
			_ = folder.Close() // The next process removes any files that are left.
		}
	}
}
