package exit

import (
	"context"
	"errors"
	"net"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/standalone"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// Explain returns the exit code for err, and its message with what to do next. Each error of a
// command must be printed through it, because it hides the logins of WithArguments.
func Explain(ctx context.Context, err error) (code int, message string) {
	var coded interface {
		error
		ExitCode() int
	}

	var network *net.OpError
	var stopped *standalone.NotRunningError
	code, hint := Failed, ""
	switch {
	case errors.As(err, &coded) && coded.ExitCode() > 0:
		code = coded.ExitCode()
	case ctx.Err() != nil && errors.Is(err, context.Canceled):
		return Interrupted, "interrupted"
	case errors.As(err, &stopped):
		code, hint = Unreachable, "; start it with "+stopped.Command
		if !stopped.Dir.Used() {
			hint += ", or use " + standalone.ServeCommand + " for a list of proxies"
		}
	case errors.Is(err, standalone.ErrStarting):
		code, hint = Unreachable, "; try again in a few seconds"
	case errors.Is(err, client.ErrUnauthorized):
		code, err = Unreachable, ErrWrongToken
	case apierrors.IsUnauthorized(err), apierrors.IsForbidden(err):
		code = Unreachable
	case lacksKind(err, v1alpha1.KindBudget):
		code, err = Unreachable, errNoBudgets
	case meta.IsNoMatchError(err):
		code, hint = Unreachable, "; install the operator's CustomResourceDefinitions in this cluster, or run epx up"
	case errors.As(err, &network) && network.Op == "dial":
		code, hint = Unreachable, "; run epx doctor to find the cause"
	case apierrors.IsBadRequest(err) && strings.Contains(err.Error(), "strict decoding error"):
		// It has no reason of its own.
		code, hint = Unreachable, "; the cluster's CustomResourceDefinitions are older than epx, so upgrade the installation, or restart epx up"
	case apierrors.IsInvalid(err), apierrors.IsBadRequest(err), errors.Is(err, client.ErrInvalidRequest):
		code = Invalid
	case lacksPath(err):
		code, hint = Unreachable, "; the operator may be older than epx, so check the API's URL, and upgrade the installation or restart epx up or epx serve"
	case apierrors.IsNotFound(err), errors.Is(err, client.ErrNotFound):
		code = NotFound
	}
	return code, output.Printable(hideLogins(ctx, err.Error()), "\n") + hideLogins(ctx, hint)
}

// ErrWrongToken is what the user is told in place of client.ErrUnauthorized.
var ErrWrongToken = errors.New(`the API rejected the token; set DISCOVERY_TOKEN to the one that epx env or epx env --as NAME prints, or to a cluster's. If epx up runs on this host or you have a kubeconfig, you can unset it instead`)

// lacksPath reports whether the API does not know a route. Only the message tells that from a
// missing object.
func lacksPath(err error) bool {
	rejection, ok := errors.AsType[*client.APIError](err)
	return ok && rejection.Message == "the API has no such path"
}

func lacksKind(err error, kind string) bool {
	missing, ok := errors.AsType[*meta.NoKindMatchError](err)
	return ok && missing.GroupKind.Kind == kind
}

var errNoBudgets = errors.New("the cluster has no CustomResourceDefinition for Budgets; apply those of this release and upgrade the operator and the gateways, or restart epx up")
