package health

import (
	"context"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/trace"

	"github.com/egress-proxies/egress-proxies-operator/internal/telemetry/tracing"
)

// Traced wraps next so that each probe starts a trace with the span health.probe. The span has the
// proxy and the result, but not the URL, which may hold a token. No trace context is sent. Tracing
// probes is optional, because a fleet makes thousands of probes a minute.
func Traced(next Prober) Prober { return traced{next} }

type traced struct{ next Prober }

func (p traced) Probe(ctx context.Context, t Target) Result {
	ctx, span := tracing.StartSpan(ctx, "health.probe", trace.WithNewRoot(), trace.WithAttributes(
		attribute.String("proxy.namespace", t.Key.Namespace), attribute.String("proxy.name", t.Key.Name)))
	defer span.End()

	r := p.next.Probe(ctx, t)
	span.SetAttributes(attribute.String("health.reason", r.Reason),
		attribute.Bool("health.inconclusive", r.Inconclusive))
	if !r.OK {
		span.SetStatus(codes.Error, r.Message)
	}
	return r
}
