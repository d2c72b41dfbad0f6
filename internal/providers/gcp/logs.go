package gcp

import (
	"context"

	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/calllog"
)

// The provider logs with the caller's logger:
//
//	V(1)  the result of each provider call, and each API request that failed
//	V(2)  each other request, and the instances that were read
//	V(5)  HTTP requests and responses; see wireLog

// detailed reports whether V(2) logging is enabled, so that callers can skip building log lines
// that would be discarded.
func detailed(ctx context.Context) bool { return logf.FromContext(ctx).V(2).Enabled() }

// done logs the result of an API request, and wraps a non-nil err with the request's verb, resource
// and name.
func done(ctx context.Context, v verb, resource, name string, err error) error {
	if err != nil {
		err = &callError{v, resource, name, err}
	}
	switch {
	case err != nil && !absent(err):
		calllog.Logger(ctx).V(1).Info("API call failed", "verb", string(v), "resource", resource, "object", name,
			"class", provider.ClassName(&provider.Error{
				Class: classify(err).class,
				Err:   err,
			}), "error", said(err).Error())
	case !detailed(ctx):
	case err != nil: // A 404 for the resource is a normal result, not a failure.
		calllog.Logger(ctx).V(2).Info("API call", "verb", string(v), "resource",
			resource, "object", name, "absent", true)
	default:
		calllog.Logger(ctx).V(2).Info("API call", "verb", string(v), "resource", resource, "object", name)
	}
	return err
}
