package local

import (
	"context"

	"github.com/go-logr/logr"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/trace"
	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/telemetry/tracing"
)

// The provider logs with the caller's logger:
//
//	V(1)  the result of each provider call, and each host call that failed
//	V(2)  each other host call, the slot that a creation chose, and the instances that were read

// calling returns ctx with a logger that names one provider call. id is empty if the call is not
// about one instance.
func (p *Provider) calling(ctx context.Context, op, id string) context.Context {
	log := logf.FromContext(ctx).WithName(Type).WithValues("provider", p.name, "op", op)
	if id != "" {
		log = log.WithValues("id", id)
	}
	return logf.IntoContext(ctx, log)
}

func logger(ctx context.Context) logr.Logger { return logf.FromContext(ctx) }

// hostCall runs a step that waits for another process, logs it, and records it as the span
// local.<name>. A step outside any trace does not start one.
func hostCall(ctx context.Context, name string, do func() error) error {
	span := trace.SpanFromContext(ctx)
	if span.SpanContext().IsValid() {
		ctx, span = tracing.Start(ctx, Type+"."+name)
		defer span.End()
	}

	err := do()
	if err != nil {
		text := message.Clean(tracing.Hide(ctx, err.Error()))
		span.SetStatus(codes.Error, text)
		logger(ctx).V(1).Info("host call failed", "call", name, "error", text)
		return err
	}
	logger(ctx).V(2).Info("host call", "call", name)
	return nil
}
