package proxy

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/go-logr/logr"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider/instrument"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/telemetry/tracing"
)

// redactSecrets arranges for the Proxy's credentials and cloud-init data to be redacted from conditions
// (see setCondition) and from everything logged through the returned context. This is needed because
// backends quote rejected input in their errors. The caller must have resolved the Proxy's Secrets.
func (ps *pass) redactSecrets(ctx context.Context) context.Context {
	return ps.redactSecretsOf(ctx, ps)
}

// resolveAndRedactSecrets is redactSecrets for a deletion, which does not otherwise read the
// Proxy's Secrets. It resolves them on a copy of ps and ignores errors: the value of a Secret that
// cannot be read is unknown, and so cannot be redacted.
func (ps *pass) resolveAndRedactSecrets(ctx context.Context) context.Context {
	scratch := *ps
	_ = scratch.resolveDesired(ctx)
	return ps.redactSecretsOf(ctx, &scratch)
}

func (ps *pass) redactSecretsOf(ctx context.Context, known *pass) context.Context {
	var words []string
	if known.creds != nil {
		words = []string{known.creds.Password}
	}

	documents := []string{known.want.cloudInit}
	if known.want.tls != nil {
		words = append(words, known.want.tls.Key, encodePair(known.want.tls)[varTLSKey])
		// A backend can also quote a line from the middle of the key.
		documents = append(documents, known.want.tls.Key)
	}

	if len(words) == 0 && known.want.cloudInit == "" {
		return ctx
	}

	ps.secrets = message.NewSecrets(words, documents)
	// The error that opens a backend's circuit breaker also appears in the conditions of other
	// Proxies, so the breaker must redact it too.
	ctx = instrument.WithSecrets(ctx, ps.secrets)
	return tracing.Beneath(ctx, func(sink logr.LogSink) logr.LogSink {
		if deeper, ok := sink.(logr.CallDepthLogSink); ok {
			sink = deeper.WithCallDepth(1)
		}
		return &redactingSink{sink, ps.secrets}
	})
}

// redactingSink is a log sink that redacts secrets from messages, errors and values.
type redactingSink struct {
	logr.LogSink
	secrets *message.Secrets
}

// Init does nothing, because the wrapped sink is already initialized.
func (*redactingSink) Init(logr.RuntimeInfo) {}

func (s *redactingSink) Info(level int, msg string, keysAndValues ...any) {
	s.LogSink.Info(level, s.secrets.Hide(msg), s.redactValues(keysAndValues)...)
}

func (s *redactingSink) Error(err error, msg string, keysAndValues ...any) {
	s.LogSink.Error(s.redactError(err), s.secrets.Hide(msg), s.redactValues(keysAndValues)...)
}

func (s *redactingSink) WithValues(keysAndValues ...any) logr.LogSink {
	return &redactingSink{s.LogSink.WithValues(s.redactValues(keysAndValues)...), s.secrets}
}

func (s *redactingSink) WithName(name string) logr.LogSink {
	return &redactingSink{s.LogSink.WithName(name), s.secrets}
}

// WithCallDepth forwards the call depth to the wrapped sink, so that log lines show the correct caller.
func (s *redactingSink) WithCallDepth(depth int) logr.LogSink {
	if deeper, ok := s.LogSink.(logr.CallDepthLogSink); ok {
		return &redactingSink{deeper.WithCallDepth(depth), s.secrets}
	}
	return s
}

// redactValues returns a copy of keysAndValues with secrets redacted from the values. The keys are
// left unchanged, because they come from this program and are documented.
func (s *redactingSink) redactValues(keysAndValues []any) []any {
	out := slices.Clone(keysAndValues)
	for i := 1; i < len(out); i += 2 {
		out[i] = s.redactValue(out[i])
	}
	return out
}

// redactValue returns value with secrets redacted. It descends into the slices and maps that
// decoding JSON produces.
func (s *redactingSink) redactValue(value any) any {
	switch v := value.(type) {
	case string:
		return s.secrets.Hide(v)
	case []byte:
		return s.secrets.Hide(string(v))
	case error:
		return s.redactError(v)
	case fmt.Stringer:
		return s.secrets.Hide(v.String())
	case []any:
		out := make([]any, len(v))
		for i := range v {
			out[i] = s.redactValue(v[i])
		}
		return out
	case map[string]any:
		out := make(map[string]any, len(v))
		for key := range v {
			out[s.secrets.Hide(key)] = s.redactValue(v[key])
		}
		return out
	}
	return value
}

func (s *redactingSink) redactError(err error) error {
	if err == nil {
		return nil
	}
	if text := err.Error(); s.secrets.Hide(text) != text {
		return errors.New(s.secrets.Hide(text))
	}
	return err
}
