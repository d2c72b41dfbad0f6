package kvm

import (
	"context"
	"errors"
	"fmt"

	"github.com/digitalocean/go-libvirt"
	"github.com/google/uuid"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/providers/kvm/session"
)

// found is a domain together with the metadata and the state that were read from libvirt.
type found struct {
	domain libvirt.Domain
	record record
	marks  provider.Marks
	power  power
}

func (f *found) uuid() uuid.UUID { return uuid.UUID(f.domain.UUID) }

// strange returns an error that says why the domain f is not the instance of the Proxy with this
// UID, or nil if it is. A domain that was created while the host had another configured name does
// not count: its instance ID and its volume names depend on the old name.
func (p *Provider) strange(h *host, f *found, uid string) error {
	if err := p.owner.Foreign(f.marks, uid); err != nil {
		return err
	}
	if f.record.Host != h.config.Name {
		return fmt.Errorf("the domain was created when this host was named %q", f.record.Host)
	}
	if f.uuid() != domainUUID(p.owner, f.marks.UID, f.marks.Attempt) {
		return errors.New("the domain is a copy of an instance: it has the same ownership metadata but a different UUID")
	}
	return nil
}

// runsOn reports whether the domain has the UUID of the attempt in ref. If so, the domain uses that
// attempt's volumes, whatever its ownership metadata says now.
func (p *Provider) runsOn(f *found, ref provider.Ref) bool {
	return f.uuid() == domainUUID(p.owner, ref.UID, ref.Attempt)
}

// look returns the domain with the attempt's UUID, even if it was renamed, or else the domain with
// the expected name. A nil result without an error confirms that neither existed.
func (p *Provider) look(ctx context.Context, h *host, at place, uid string, attempt int64) (*found, error) {
	id := domainUUID(p.owner, uid, attempt)
	named, err := h.read(ctx, func(ctx context.Context) (libvirt.Domain, error) { return h.lookup(ctx, at.name) })
	if err != nil || named != nil && named.uuid() == id {
		return named, err
	}

	// The attempt's domain may have been renamed, and another domain may have taken its name.
	renamed, err := h.read(ctx, func(ctx context.Context) (libvirt.Domain, error) {
		return h.lookupUUID(ctx, libvirt.UUID(id))
	})
	if renamed != nil || err != nil {
		return renamed, err
	}
	return named, nil
}

// read looks up a domain and reads its metadata and state. It returns nil if the domain does not
// exist or disappears meanwhile.
func (h *host) read(ctx context.Context, lookup func(context.Context) (libvirt.Domain, error)) (*found, error) {
	d, err := lookup(ctx)
	var f *found
	if err == nil {
		f, err = h.describe(ctx, d)
	}
	if session.Absent(err) {
		return nil, nil //nolint:nilnil // nil means that the domain does not exist
	}
	return f, err
}

// marked reads a domain's ownership metadata, but not its state.
func (h *host) marked(ctx context.Context, d libvirt.Domain) (*found, error) {
	text, err := h.metadata(ctx, d)
	if err != nil {
		return nil, err
	}
	f := &found{domain: d}
	f.record, f.marks = parseRecord(text)
	return f, nil
}

// describe reads a domain's ownership metadata and its state.
func (h *host) describe(ctx context.Context, d libvirt.Domain) (*found, error) {
	f, err := h.marked(ctx, d)
	if err == nil {
		f.power, err = h.power(ctx, d)
	}
	return f, err
}

// rests returns the volumes in the host's pool that this installation created for the Proxy with
// this UID, grouped by attempt.
func (p *Provider) rests(ctx context.Context, h *host, uid string) ([]volumes, error) {
	pool, err := h.poolOn(ctx, h)
	if err != nil {
		return nil, err
	}

	names, err := volumeNames(ctx, h, pool)
	if err != nil {
		return nil, err
	}

	var out []volumes
	for _, name := range names {
		v, ok := parseVolume(name)
		if !ok || v.uid != uid || v.owner != volumesOf(p.owner, h.config.Name, "", "", 0).owner {
			continue
		}
		if len(out) == 0 || out[len(out)-1] != v {
			out = append(out, v)
		}
	}
	return out, nil
}

// sameAttempt returns an error unless the existing domain f belongs to the Proxy and the attempt
// that ref names.
func (p *Provider) sameAttempt(op string, h *host, ref provider.Ref, f *found) error {
	if err := p.strange(h, f, ref.UID); err != nil {
		return provider.Wrap(provider.ErrConflict, op, p.name, ref.ID, err)
	}
	if f.marks.Attempt != ref.Attempt {
		return provider.Wrap(provider.ErrTransient, op, p.name, ref.ID,
			fmt.Errorf("the existing instance is from attempt %d, not %d", f.marks.Attempt, ref.Attempt)).
			WithReason(provider.ReasonAttemptMismatch)
	}
	return nil
}
