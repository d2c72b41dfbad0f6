package kubernetes

import (
	"context"

	"github.com/go-logr/logr"
	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/message"
)

// The provider logs with the caller's logger:
//
//	V(1)  the result of each provider call, and each request to the API server that failed
//	V(2)  each other request, and the instances that were read
//
// Only the names of objects are logged, never their content, because some of them are Secrets.

// call holds the fields that every log line of one provider call includes.
type call struct{ provider, op, id string }

type callKey struct{}

// calling returns a context that identifies one provider call. It leaves the context's logger unchanged,
// because other code logs with it too. The function logger adds the call's fields instead.
func (p *Provider) calling(ctx context.Context, op, id string) context.Context {
	return context.WithValue(ctx, callKey{}, call{p.name, op, id})
}

// logger returns the context's logger with the fields of the current provider call added.
func logger(ctx context.Context) logr.Logger {
	log := logf.FromContext(ctx).WithName(Type)
	c, ok := ctx.Value(callKey{}).(call)
	if !ok {
		return log
	}

	log = log.WithValues("provider", c.provider, "op", c.op)
	if c.id != "" {
		log = log.WithValues("id", c.id)
	}
	return log
}

// detailed reports whether V(2) logging is enabled, so that callers can skip building log lines
// that would be discarded.
func detailed(ctx context.Context) bool { return logf.FromContext(ctx).V(2).Enabled() }

// done logs the result of a request to the API server, and wraps a non-nil err with the request's
// verb, resource and name.
func done(ctx context.Context, v verb, resource, name string, err error) error {
	if err != nil {
		err = &callError{v, resource, name, err}
	}
	switch {
	case err != nil && !absent(err, resource, place{name: name}):
		logger(ctx).V(1).Info("API call failed", "verb", string(v), "resource", resource, "object", name,
			"class", classOf(err), "error", message.Clean(err.Error()))
	case !detailed(ctx):
	case err != nil: // A 404 for the object is a normal result, not a failure.
		logger(ctx).V(2).Info("API call", "verb", string(v), "resource", resource, "object", name, "absent", true)
	default:
		logger(ctx).V(2).Info("API call", "verb", string(v), "resource", resource, "object", name)
	}
	return err
}

// classOf returns the name of a failed request's error class, for the log. The provider call that
// made the request may return a different class.
func classOf(err error) string {
	return provider.ClassName(&provider.Error{Class: classify(err).class, Err: err})
}
