// Package calllog logs provider calls with the caller's logger, and keeps a request's secrets out
// of their errors.
//
// The result of each call is logged at V(1), and the instances that it read at V(2).
package calllog

import (
	"context"

	"github.com/go-logr/logr"
	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/message"
)

type call struct{ typ, name, op, id string }

type callKey struct{}

// Begin returns ctx for one call of the provider with that type and name. id is empty unless the call is
// about one instance. The logger in ctx does not change, because other packages log with it too.
func Begin(ctx context.Context, typ, name, op, id string) context.Context {
	return context.WithValue(ctx, callKey{}, call{typ, name, op, id})
}

// Logger returns the caller's logger. If V(1) is enabled, it adds the provider, operation and
// instance ID that Begin stored in ctx.
func Logger(ctx context.Context) logr.Logger {
	log := logf.FromContext(ctx)
	c, ok := ctx.Value(callKey{}).(call)
	if !ok || !log.V(1).Enabled() {
		return log
	}

	log = log.WithName(c.typ).WithValues("provider", c.name, "op", c.op)
	if c.id != "" {
		log = log.WithValues("id", c.id)
	}
	return log
}

// Outcome logs the result of a call and returns err. It logs the same error class that metrics and
// spans use.
func Outcome(log logr.Logger, err error) error {
	if err != nil {
		log.V(1).Info("call failed", "class", provider.ClassName(err), "error", provider.Cause(err))
	} else {
		log.V(1).Info("call succeeded", "class", provider.ClassName(nil))
	}
	return err
}

// Got logs the result of a Get and returns err.
func Got(log logr.Logger, inst *provider.Instance, err error) error {
	if inst != nil {
		log.V(2).Info("instance", "state", inst.State, "attempt",
			inst.Marks.Attempt, "identity", inst.Identity, "message", inst.Message)
	}
	return Outcome(log, err)
}

// Listed logs the result of a ListByTag and returns err.
func Listed(log logr.Logger, listing provider.Listing, err error) error {
	if err == nil {
		log.V(2).Info("instances", "count", len(listing.Instances), "unread", listing.Unread)
	}
	return Outcome(log, err)
}

// Wrap returns p with every call but Plan logged. The result has none of p's optional interfaces.
func Wrap(p provider.Provider, typ, name string) provider.Provider { return &logged{p, typ, name} }

type logged struct {
	provider.Provider
	typ, name string
}

func (l *logged) Create(ctx context.Context, req provider.CreateRequest, ref provider.Ref) error {
	var words []string
	if req.Credentials != nil {
		words = []string{req.Credentials.Password}
	}

	documents := []string{req.CloudInit}
	if req.TLS != nil {
		// The key counts as a document, because a backend may quote only some of its lines.
		documents = append(documents, req.TLS.Key)
	}
	ctx = Hiding(Begin(ctx, l.typ, l.name, "create", ref.ID), message.NewSecrets(words, documents))
	return Outcome(Logger(ctx), l.Provider.Create(ctx, req, ref))
}

func (l *logged) Get(ctx context.Context, ref provider.Ref) (*provider.Instance, error) {
	ctx = Begin(ctx, l.typ, l.name, "get", ref.ID)
	inst, err := l.Provider.Get(ctx, ref)
	return inst, Got(Logger(ctx), inst, err)
}

func (l *logged) Delete(ctx context.Context, ref provider.Ref) error {
	ctx = Begin(ctx, l.typ, l.name, "delete", ref.ID)
	return Outcome(Logger(ctx), l.Provider.Delete(ctx, ref))
}

func (l *logged) ListByTag(ctx context.Context) (provider.Listing, error) {
	ctx = Begin(ctx, l.typ, l.name, "list", "")
	listing, err := l.Provider.ListByTag(ctx)
	return listing, Listed(Logger(ctx), listing, err)
}

type secretsKey struct{}

type hidden struct {
	secrets *message.Secrets
	outer   *hidden
}

// Hiding returns a context in which Redact also removes these secrets.
func Hiding(ctx context.Context, secrets *message.Secrets) context.Context {
	outer, _ := ctx.Value(secretsKey{}).(*hidden)
	return context.WithValue(ctx, secretsKey{}, &hidden{secrets, outer})
}

// Redact returns a backend's message as it may appear in an error or a log: cleaned, and without
// the cloud-init, password and TLS key of the Create that ctx belongs to. Backends quote the values
// that they reject.
func Redact(ctx context.Context, text string) string {
	const longest = 4 << 10 // Hide is slow on long texts, and Clean keeps far less.
	text = text[:min(len(text), longest)]
	for h, _ := ctx.Value(secretsKey{}).(*hidden); h != nil; h = h.outer {
		text = h.secrets.Hide(text)
	}
	return message.Clean(text)
}
