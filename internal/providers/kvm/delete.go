package kvm

import (
	"cmp"
	"context"
	"errors"

	"github.com/digitalocean/go-libvirt"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/calllog"
	"github.com/egress-proxies/egress-proxies-operator/internal/providers/kvm/session"
)

// Delete powers the domain off, deletes its volumes and then undefines the domain. It first checks
// that the domain's ownership metadata matches the attempt in ref, and then addresses the domain
// only by UUID. It returns when the domain and the volumes are gone. Because the domain is removed
// last, an interrupted Delete leaves the domain in place, and the next call finds it and continues.
func (p *Provider) Delete(ctx context.Context, ref provider.Ref) error {
	ctx = p.calling(ctx, "delete", ref.ID)
	return calllog.Outcome(logger(ctx), p.delete(ctx, ref))
}

func (p *Provider) delete(ctx context.Context, ref provider.Ref) error {
	const op = "delete"
	at, h, err := p.placeOf(op, ref.ID)
	if err != nil {
		return err
	}
	if ref.Attempt <= 0 || ref.Identity != "" && ref.Identity != domainUUID(p.owner, ref.UID, ref.Attempt).String() {
		return nil // ref does not name an instance that this installation created for that attempt
	}

	ctx, cancel := p.bound(ctx)
	defer cancel()

	f, err := p.look(ctx, h, at, ref.UID, ref.Attempt)
	if err != nil {
		return p.fail(op, ref.ID, err)
	}

	var strange error
	if f != nil {
		if strange = p.strange(h, f, ref.UID); strange == nil && f.marks.Attempt == ref.Attempt {
			if err := p.remove(ctx, h, at, ref, f); err != nil {
				return p.fail(op, ref.ID, err)
			}
			return nil
		}
	}

	// Delete any volumes that remain because the attempt's domain was undefined by hand. Such volumes
	// can exist next to a foreign domain, or a domain of a later attempt, with the same name.
	if strange == nil || !p.runsOn(f, ref) {
		if err := p.removeVolumes(ctx, h, at, ref, h.config.Pool); err != nil {
			return p.fail(op, ref.ID, err)
		}
	}

	if strange != nil {
		return provider.Wrap(provider.ErrConflict, op, p.name, ref.ID, strange)
	}
	return nil
}

// undefineAll also removes a domain's managed save image, NVRAM, and snapshot and checkpoint
// metadata. Without these flags, libvirt refuses to undefine a domain that has any of them.
const undefineAll = libvirt.DomainUndefineManagedSave | libvirt.DomainUndefineSnapshotsMetadata |
	libvirt.DomainUndefineNvram | libvirt.DomainUndefineCheckpointsMetadata

// maxStarts is how many times remove tries to delete a domain that something else keeps starting.
const maxStarts = 3

var errStarted = errors.New("the domain keeps being restarted; stop the script or autostart that starts it")

func (p *Provider) remove(ctx context.Context, h *host, at place, ref provider.Ref, f *found) error {
	for range maxStarts {
		if err := h.switchOff(ctx, f.domain); err != nil {
			return err
		}
		if err := p.removeVolumes(ctx, h, at, ref, cmp.Or(f.record.Pool, h.config.Pool)); err != nil {
			return err
		}
		if err := h.undefine(ctx, f.domain, undefineAll); err != nil && !session.Absent(err) {
			return err
		}

		// If the domain was started again in the meantime, undefining it only made it transient.
		// Check that it is really gone.
		_, err := h.lookupUUID(ctx, f.domain.UUID)
		if session.Absent(err) {
			return nil
		}
		if err != nil {
			return err
		}
	}
	return errStarted
}

// switchOff powers off a domain in any state. It first lets QEMU flush its data, and kills QEMU
// only if that fails.
func (h *host) switchOff(ctx context.Context, d libvirt.Domain) error {
	err := h.destroy(ctx, d, libvirt.DomainDestroyGraceful)
	if answered(err) && !session.Absent(err) && !h.isOff(ctx, d) {
		err = h.destroy(ctx, d, libvirt.DomainDestroyDefault)
	}
	if err == nil || session.Absent(err) {
		return nil
	}
	if answered(err) && h.isOff(ctx, d) {
		return nil
	}
	return err
}

func (h *host) isOff(ctx context.Context, d libvirt.Domain) bool {
	now, err := h.power(ctx, d)
	return session.Absent(err) ||
		err == nil && (now.state == libvirt.DomainShutoff || now.state == libvirt.DomainCrashed)
}

// removeVolumes deletes the attempt's disk and cloud-init seed from the pool. It keeps the base
// image, which other disks use.
func (p *Provider) removeVolumes(ctx context.Context, h *host, at place, ref provider.Ref, pool string) error {
	pl, err := poolNamed(ctx, h, pool)
	if err != nil {
		return err
	}

	v := volumesOf(p.owner, at.host, at.name, ref.UID, ref.Attempt)
	for _, name := range []string{v.disk(), v.seed()} {
		if err := removeVolume(ctx, h, pl, name); err != nil {
			return err
		}
	}
	return nil
}
