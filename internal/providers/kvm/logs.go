package kvm

import (
	"context"

	"github.com/go-logr/logr"
	logf "sigs.k8s.io/controller-runtime/pkg/log"
)

// The provider always logs with the caller's logger, at these levels:
//
//	V(1)  the result of each provider call, and each failed libvirt call (logged by package session)
//	V(2)  each successful libvirt call, and what a provider call found out
//
// Log lines contain the names of domains and volumes, but never the content of a cloud-init seed.

// Each log line has the host and the domain name. They are empty if the line is about all hosts or
// all domains.

// call holds the values that all log lines of one provider call share.
type call struct{ provider, op, id, host, name string }

type callKey struct{}

// calling returns a context that carries the log values of one provider call. It leaves the context's
// logger unchanged, because other packages log with it too. The function logger adds the values.
func (p *Provider) calling(ctx context.Context, op, id string) context.Context {
	c := call{provider: p.name, op: op, id: id}
	if at, _, err := p.placeOf(op, id); err == nil {
		c.host, c.name = at.host, at.name
	}
	return context.WithValue(ctx, callKey{}, c)
}

// logger returns the context's logger with the log values of the current provider call added.
func logger(ctx context.Context) logr.Logger {
	log := logf.FromContext(ctx).WithName(Type)
	if c, ok := ctx.Value(callKey{}).(call); ok {
		log = log.WithValues(append(c.values(), "host", c.host)...)
	}
	return log
}

// placed returns a context whose log values name the given host and, if at has one, the domain.
func placed(ctx context.Context, at place) context.Context {
	c, _ := ctx.Value(callKey{}).(call)
	c.host, c.name = at.host, at.name
	return context.WithValue(ctx, callKey{}, c)
}

// linedKey marks a context whose logger already has the log values of the provider call.
type linedKey struct{}

// lined returns a context for a libvirt call, whose logger has the log values of the provider call.
// Package session logs the libvirt call but adds only the host. A base image download passes such a
// context on to further libvirt calls, so lined takes care not to add the values twice.
func lined(ctx context.Context) context.Context {
	log := logf.FromContext(ctx)
	c, ok := ctx.Value(callKey{}).(call)
	if !ok || !log.V(1).Enabled() || ctx.Value(linedKey{}) != nil {
		return ctx
	}
	return context.WithValue(logf.IntoContext(ctx, log.WithValues(c.values()...)), linedKey{}, true)
}

// values returns the call's log keys and values, except for the host.
func (c call) values() []any {
	v := []any{"provider", c.provider, "op", c.op, "domain", c.name}
	if c.id != "" {
		v = append(v, "id", c.id)
	}
	return v
}
