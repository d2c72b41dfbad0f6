package gcp

import (
	"context"

	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/calllog"
)

// What is logged, always with the caller's logger:
//
//	V(1)  how each call of the provider ended, and each request to the API that failed
//	V(2)  each other request, and what a call came to know
//	V(5)  the wire, see wireLog

// detailed reports whether lines of V(2) are written, so that nothing is prepared for them in vain.
func detailed(ctx context.Context) bool { return logf.FromContext(ctx).V(2).Enabled() }

// done logs how a request ended and says in the error which one it was.
func done(ctx context.Context, v verb, resource, name string, err error) error {
	if err != nil {
		err = &callError{v, resource, name, err}
	}
	switch {
	case err != nil && !absent(err):
		calllog.Logger(ctx).V(1).Info("API call failed", "verb", string(v), "resource", resource, "object", name,
			"class", provider.ClassName(&provider.Error{Class: classify(err).class, Err: err}), "error", said(err).Error())
	case !detailed(ctx):
	case err != nil: // that something is not there is an answer
		calllog.Logger(ctx).V(2).Info("API call", "verb", string(v), "resource", resource, "object", name, "absent", true)
	default:
		calllog.Logger(ctx).V(2).Info("API call", "verb", string(v), "resource", resource, "object", name)
	}
	return err
}
