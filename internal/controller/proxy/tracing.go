package proxy

import (
	"context"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/trace"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/egress-proxies/egress-proxies-operator/internal/telemetry/tracing"
)

// Names of the tracing spans. Each reconcile starts a new trace, because the events that trigger
// reconciles carry no trace context.
const (
	spanPass    = "Reconcile Proxy"
	spanManaged = "reconcile.managed"
	spanReplace = "reconcile.replaceInstance"
	spanDelete  = "reconcile.delete"
	spanStatus  = "status.patch"
)

// traced wraps a reconciler so that each reconcile is the root span of a new trace.
type traced struct{ next reconcile.Reconciler }

func (t traced) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	ctx, span := tracing.StartSpan(ctx, spanPass, trace.WithNewRoot(), trace.WithAttributes(
		attribute.String("proxy.namespace", req.Namespace), attribute.String("proxy.name", req.Name)))
	defer span.End()
	res, err := t.next.Reconcile(ctx, req)
	if err != nil {
		span.SetStatus(codes.Error, "the pass failed") // the error itself is in the log and in the child spans
	}
	return res, err
}

// inSpan runs do in a child span, and marks the span as failed if do returns an error. Such an
// error comes from the API server or is a write conflict. Backend errors are recorded in the spans
// of the provider calls.
func inSpan[T any](ctx context.Context, name string, do func(context.Context) (T, error)) (T, error) {
	ctx, span := tracing.Start(ctx, name)
	defer span.End()
	v, err := do(ctx)
	if err != nil {
		span.SetStatus(codes.Error, name+" failed")
	}
	return v, err
}
