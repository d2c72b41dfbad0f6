package cli

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/standalone"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// Exit codes. Scripts depend on them, so they never change.
const (
	exitFailed      = 1
	exitInvalid     = 2
	exitUnreachable = 3
	exitNotFound    = 4
	exitInterrupted = 130
)

// exitError sets the exit code. Without err, nothing is printed.
type exitError struct {
	code int
	err  error
}

func (e *exitError) Error() string {
	if e.err == nil {
		return ""
	}
	return e.err.Error()
}
func (e *exitError) Unwrap() error { return e.err }
func (e *exitError) ExitCode() int { return e.code }

func usagef(format string, args ...any) error {
	return &exitError{exitInvalid, fmt.Errorf(format, args...)}
}

func unreachablef(format string, args ...any) error {
	return &exitError{exitUnreachable, fmt.Errorf(format, args...)}
}

func notFoundf(format string, args ...any) error {
	return &exitError{exitNotFound, fmt.Errorf(format, args...)}
}

// explain returns the exit code for err, and its message with what to do next.
func explain(ctx context.Context, err error) (code int, message string) {
	var coded interface {
		error
		ExitCode() int
	}
	var network *net.OpError
	var stopped *standalone.NotRunningError
	code, hint := exitFailed, ""
	switch {
	case errors.As(err, &coded) && coded.ExitCode() > 0:
		code = coded.ExitCode()
	case ctx.Err() != nil && errors.Is(err, context.Canceled):
		return exitInterrupted, "interrupted"
	case errors.As(err, &stopped):
		code, hint = exitUnreachable, "; start it with "+stopped.Command
		if !stopped.Dir.Used() {
			hint += ", or use " + standalone.ServeCommand + " for a list of proxies"
		}
	case errors.Is(err, standalone.ErrStarting):
		code, hint = exitUnreachable, "; try again in a few seconds"
	case errors.Is(err, client.ErrUnauthorized):
		code, err = exitUnreachable, errWrongToken
	case apierrors.IsUnauthorized(err), apierrors.IsForbidden(err):
		code = exitUnreachable
	case lacksKind(err, v1alpha1.KindBudget):
		code, err = exitUnreachable, errNoBudgets
	case meta.IsNoMatchError(err):
		code, hint = exitUnreachable, "; install the operator's CustomResourceDefinitions in this cluster, or run epx up"
	case errors.As(err, &network) && network.Op == "dial":
		code, hint = exitUnreachable, "; run epx doctor to find the cause"
	case apierrors.IsBadRequest(err) && strings.Contains(err.Error(), "strict decoding error"): // It has no reason of its own.
		code, hint = exitUnreachable, "; the cluster's CustomResourceDefinitions are older than epx, so upgrade the installation, or restart epx up"
	case apierrors.IsInvalid(err), apierrors.IsBadRequest(err), errors.Is(err, client.ErrInvalidRequest):
		code = exitInvalid
	case apierrors.IsNotFound(err), errors.Is(err, client.ErrNotFound):
		code = exitNotFound
	}
	return code, printable(err.Error(), "\n") + hint
}

func lacksKind(err error, kind string) bool {
	missing, ok := errors.AsType[*meta.NoKindMatchError](err)
	return ok && missing.GroupKind.Kind == kind
}

var errNoBudgets = errors.New("the cluster has no CustomResourceDefinition for Budgets; apply those of this release and upgrade the operator and the gateways, or restart epx up")

var errWrongToken = errors.New(`the API rejected the token; set DISCOVERY_TOKEN to the one that epx env or epx env --as NAME prints, or to a cluster's. If epx up runs on this host or you have a kubeconfig, you can unset it instead`)
