package export

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/go-logr/logr"
	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracegrpc"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracehttp"
	"go.opentelemetry.io/otel/exporters/stdout/stdouttrace"
	"go.opentelemetry.io/otel/sdk/resource"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	semconv "go.opentelemetry.io/otel/semconv/v1.37.0"
)

// stopLimit is how long an unresponsive collector may delay the exit of the process.
const stopLimit = 5 * time.Second

// Options are what Start needs besides Settings.
type Options struct {
	// Service is the service name in the spans, unless OTEL_SERVICE_NAME or
	// OTEL_RESOURCE_ATTRIBUTES sets one.
	Service string
	// Version is the service version in the spans, unless OTEL_RESOURCE_ATTRIBUTES sets one.
	Version string
	// Attributes are further resource attributes of the process, such as its Pod.
	Attributes []attribute.KeyValue
	// Out is where the Console exporter writes spans.
	Out io.Writer
	Log logr.Logger
	// Counts, unless it is nil, counts the results of exporting spans.
	Counts *Counts
}

// Start installs a global tracer provider with the settings s. It returns a function that stops the
// provider and sends the remaining spans within 5 s. If s has no exporter, Start changes nothing.
// It does not wait for a collector. Headers, certificates, compression and timeouts come from their
// own environment variables.
func Start(ctx context.Context, s Settings, o Options) (stop func(), err error) {
	for _, w := range s.Warnings {
		o.Log.Info("WARNING: tracing: a variable is not used as it stands", "reason", w)
	}
	if len(s.Exporters) == 0 {
		return func() {}, nil
	}

	// Discard the SDK's log, because its messages quote the values of environment variables. The
	// function Read has already checked all of those variables.
	otel.SetLogger(logr.Discard())
	opts := []sdktrace.TracerProviderOption{
		sdktrace.WithSampler(s.Sampler.build()), sdktrace.WithResource(describe(ctx, o)),
	}
	counts, failed := o.Counts, newFailures(o.Log)
	if counts == nil {
		counts = &Counts{}
	}

	for _, name := range s.Exporters {
		e, err := s.exporter(ctx, name, o.Out)
		if err != nil {
			return nil, fmt.Errorf("tracing by %s: %w", name, err)
		}

		if name == Console {
			opts = append(opts, sdktrace.WithSyncer(counted{e, counts, failed, nil}))
		} else {
			opts = append(opts, sdktrace.WithSpanProcessor(s.Batch.queue(e, counts, failed)))
		}
	}

	p := sdktrace.NewTracerProvider(opts...)
	otel.SetErrorHandler(failed)
	otel.SetTracerProvider(p)
	o.Log.Info("tracing", "exporters", s.Exporters, "endpoint", s.shown(), "sampler", s.Sampler.Name)
	return func() { finish(p, o.Log) }, nil
}

// shown returns the endpoint's scheme and host for the log, without the parts that may be secret.
func (s Settings) shown() string {
	if s.Endpoint == nil {
		return ""
	}
	return s.Endpoint.Scheme + "://" + s.Endpoint.Host
}

func (s Settings) exporter(ctx context.Context, name string, out io.Writer) (sdktrace.SpanExporter, error) {
	if name == Console {
		return stdouttrace.New(stdouttrace.WithWriter(out))
	}

	if s.Protocol == GRPC {
		var opts []otlptracegrpc.Option
		if s.Endpoint != nil {
			opts = append(opts, otlptracegrpc.WithEndpointURL(s.Endpoint.String()))
		}
		return otlptrace.New(ctx, otlptracegrpc.NewClient(opts...))
	}

	opts := []otlptracehttp.Option{otlptracehttp.WithEncoding(otlptracehttp.EncodingProtobuf)}
	if s.Protocol == JSON {
		opts[0] = otlptracehttp.WithEncoding(otlptracehttp.EncodingJSON)
	}
	if s.Endpoint != nil {
		opts = append(opts, otlptracehttp.WithEndpointURL(s.Endpoint.String()))
	}
	return otlptrace.New(ctx, otlptracehttp.NewClient(opts...))
}

// describe returns the OpenTelemetry resource that identifies this process. It leaves out
// attributes from the environment that cannot be parsed.
func describe(ctx context.Context, o Options) *resource.Resource {
	own := resource.NewSchemaless(append([]attribute.KeyValue{
		semconv.ServiceName(o.Service), semconv.ServiceVersion(o.Version),
	}, o.Attributes...)...)
	given, err := resource.New(ctx, resource.WithFromEnv(), resource.WithTelemetrySDK())
	if err != nil {
		o.Log.Info("WARNING: tracing: a variable is not used as it stands", "reason",
			"OTEL_RESOURCE_ATTRIBUTES: must be a list of key=value pairs; ignoring the invalid pairs")
	}

	all, err := resource.Merge(own, given) // The environment's attributes take precedence.
	if err != nil {
		return own
	}
	return all
}

// finish shuts the tracer provider down and sends the remaining spans, within stopLimit.
func finish(p *sdktrace.TracerProvider, log logr.Logger) {
	// Use a new context, because the process's own context has ended by now.
	ctx, cancel := context.WithTimeout(context.Background(), stopLimit)
	defer cancel()

	done := make(chan error, 1)
	go func() { done <- p.Shutdown(ctx) }()
	var err error
	select {
	case err = <-done:
	case <-ctx.Done(): // Exporters have their own timeouts, which may be longer.
		err = ctx.Err()
	}

	if err != nil && !errors.Is(err, context.Canceled) {
		log.Info("tracing: some spans could not be sent before shutdown")
	}
}
