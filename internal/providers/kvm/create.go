package kvm

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/digitalocean/go-libvirt"
	"github.com/google/uuid"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/calllog"
	"github.com/egress-proxies/egress-proxies-operator/internal/providers/kvm/baseimage"
)

// Create defines the domain with its ownership metadata, creates its volumes and starts it. It
// returns once the domain has been started. If an earlier call for the same attempt left a partly
// created instance, Create completes that instance.
//
// Create never deletes or replaces anything, because another process may have created it for the
// same attempt and may already be using it. An existing domain or volume either matches what is
// needed or makes Create fail.
func (p *Provider) Create(ctx context.Context, req provider.CreateRequest, ref provider.Ref) error {
	ctx = p.calling(ctx, "create", ref.ID)
	return calllog.Outcome(logger(ctx), p.create(ctx, req, ref))
}

func (p *Provider) create(ctx context.Context, req provider.CreateRequest, ref provider.Ref) error {
	const op = "create"
	at, err := p.check(op, ref.ID, req)
	if err != nil {
		return err
	}
	if at.String() != ref.ID || req.UID != ref.UID {
		return provider.Wrap(provider.ErrPermanent, op, p.name, ref.ID,
			fmt.Errorf("the request now resolves to a different instance ID, %s", at))
	}
	if err := p.window.CheckSend(p.name, ref); err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, p.window.Deadline(ref).Sub(p.window.Clock.Now()))
	defer cancel()

	m := &making{
		p: p, h: p.hosts[at.host], at: at, req: req, ref: ref,
		uuid:    domainUUID(p.owner, ref.UID, ref.Attempt),
		names:   volumesOf(p.owner, at.host, at.name, ref.UID, ref.Attempt),
		machine: p.config.MachineTypes[req.Placement.MachineType],
	}
	if err := m.run(ctx); err != nil {
		if _, ours := errors.AsType[*provider.Error](err); ours {
			return err
		}
		return p.fail(op, ref.ID, err)
	}
	return nil
}

// making holds the state of one Create call.
type making struct {
	p       *Provider
	h       *host
	at      place
	req     provider.CreateRequest
	ref     provider.Ref
	uuid    uuid.UUID
	names   volumes
	machine MachineType

	pool pool
	base baseimage.Base
}

var errOtherSpec = errors.New("found a partly created VM with a different spec; not resuming it")

func (m *making) run(ctx context.Context) (err error) {
	f, err := m.p.look(ctx, m.h, m.at, m.ref.UID, m.ref.Attempt)
	if err != nil {
		return err
	}

	if f != nil {
		if err := m.p.sameAttempt("create", m.h, m.ref, f); err != nil {
			return err
		}
		if !halfMade(f.power) {
			logger(ctx).V(2).Info("the domain already exists")
			return nil // starting the domain is the last step, so the creation is complete
		}
		if f.marks.Spec != m.req.Spec {
			return errOtherSpec
		}
	}

	if f == nil {
		// The host may have run out of memory or disk space since Plan checked it.
		if err := m.p.fits(ctx, m.h, m.at, m.req, 0); err != nil {
			return err
		}
	}

	if m.base, err = m.h.base(ctx, m.req.Placement.Image, m.p.config.Images[m.req.Placement.Image]); err != nil {
		return err
	}
	if m.pool, err = m.h.pool(ctx); err != nil {
		return err
	}

	domain, err := m.define(ctx, f)
	if err != nil {
		return err
	}
	if err := m.disk(ctx); err != nil {
		return err
	}
	if err := m.seed(ctx); err != nil {
		return err
	}
	return m.start(ctx, domain)
}

// sending returns an error if the create request is now too old to be sent (see
// provider.Window.CheckSend). Call it before every libvirt call that changes something.
func (m *making) sending() error { return m.p.window.CheckSend(m.p.name, m.ref) }

// define defines the domain unless f already holds it. If another caller has just defined the
// domain for the same attempt, define returns that domain.
func (m *making) define(ctx context.Context, f *found) (libvirt.Domain, error) {
	if f != nil {
		return f.domain, nil
	}

	text, err := domainXML(guest{
		record: recordOf(m.p.owner.MarksFor(m.req, m.ref), m.req.Port,
			macOf(m.uuid), m.h.config, m.p.window.Clock.Now()),
		name:    m.at.name,
		uuid:    m.uuid.String(),
		machine: m.machine,
		network: m.h.config.Network, bridge: m.h.config.Bridge,
		disk: m.pool.path(m.names.disk()), seed: m.pool.path(m.names.seed()),
	})
	if err != nil {
		return libvirt.Domain{}, err
	}

	if err := m.sending(); err != nil {
		return libvirt.Domain{}, err
	}

	d, err := m.h.define(ctx, text)
	if !answered(err) {
		return d, err
	}

	// libvirt uses the same error code for a name conflict and for many other failures, so check
	// whether the domain exists now.
	f, lookErr := m.p.look(ctx, m.h, m.at, m.ref.UID, m.ref.Attempt)
	if lookErr != nil || f == nil {
		return d, err
	}
	return f.domain, m.p.sameAttempt("create", m.h, m.ref, f)
}

// disk creates the qcow2 overlay on the base image. It reuses an existing overlay that has the
// expected base image and size.
func (m *making) disk(ctx context.Context) error {
	basePath := m.pool.path(m.base.Volume)
	capacity := rounded(max(m.machine.DiskGiB*gib, m.base.VirtualSize))
	xml, err := overlayXML(m.names.disk(), capacity, basePath, m.base.Format)
	if err != nil {
		return err
	}
	if err := m.sending(); err != nil {
		return err
	}

	_, err = createVolume(ctx, m.h, m.pool.StoragePool, xml)
	if !exists(err) {
		return m.h.explainFull(ctx, m.h, m.pool.StoragePool, 0, err) // a new overlay needs almost no space
	}

	v, err := lookupVolume(ctx, m.h, m.pool.StoragePool, m.names.disk())
	if err != nil {
		return err
	}

	desc, err := m.h.describeVolume(ctx, v)
	if err != nil {
		return err
	}
	if b := desc.BackingStore; b == nil || b.Path != basePath || b.Format == nil || b.Format.Type != m.base.Format {
		return errors.New("the existing disk uses a different base image and is not reused")
	}

	if s, err := volumeSizes(ctx, m.h, v); err != nil {
		return err
	} else if s.capacity != capacity {
		return fmt.Errorf("the existing disk has %d bytes, not %d, and is not reused", s.capacity, capacity)
	}
	return nil
}

// rounded rounds a size in bytes up to whole KiB, as libvirt does when it creates a volume.
func rounded(size int64) int64 { return (size + 1023) &^ 1023 }

// seed creates the volume with the cloud-init data and uploads the data. An existing volume of the same
// size may be only partly written, so seed uploads again. That is safe because the content is the same.
func (m *making) seed(ctx context.Context) error {
	image, err := seedISO(m.uuid.String(), m.at.name, m.req.CloudInit, m.p.config.InstallGuestAgent)
	if err != nil {
		return err
	}

	size := int64(len(image))
	xml, err := rawXML(m.names.seed(), size, size)
	if err != nil {
		return err
	}
	if err := m.sending(); err != nil {
		return err
	}

	v, err := createVolume(ctx, m.h, m.pool.StoragePool, xml)
	if exists(err) {
		if v, err = lookupVolume(ctx, m.h, m.pool.StoragePool, m.names.seed()); err != nil {
			return err
		}

		s, err := volumeSizes(ctx, m.h, v)
		if err != nil {
			return err
		}
		if s.capacity != size {
			return fmt.Errorf("the existing seed volume has %d bytes, not %d", s.capacity, size)
		}
	} else if err != nil {
		return m.h.explainFull(ctx, m.h, m.pool.StoragePool, size, err)
	}

	// Take the host's upload slot before the provider-wide slot, so that uploads that queue for a
	// slow host do not block other hosts.
	for _, places := range []chan struct{}{m.h.seeds, m.p.seeds} {
		select {
		case places <- struct{}{}:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		defer func() { <-places }()
	}

	if err := m.sending(); err != nil {
		return err
	}
	return m.h.explainFull(ctx, m.h, m.pool.StoragePool, size, upload(ctx, m.h, v, bytes.NewReader(image), size))
}

// start starts the domain. It is the last step of Create, so a domain that has ever run is known to
// have all its volumes.
func (m *making) start(ctx context.Context, d libvirt.Domain) error {
	if err := m.sending(); err != nil {
		return err
	}

	if err := m.h.start(ctx, d); err != nil {
		if !answered(err) {
			return err
		}
		// Another process may have started the domain first.
		now, e := m.h.power(ctx, d)
		if e != nil || stateOf(now).state != provider.StateRunning {
			return err
		}
	}

	// Limit the wait for the guest agent, so that an unresponsive guest cannot block the daemon. A
	// failure of this call does not fail Create, because old daemons do not support the call.
	if err := m.h.limitAgent(ctx, d, agentSeconds); err != nil && ctx.Err() != nil {
		return err
	}
	return nil
}

// answered reports whether err is an error response from the libvirt daemon, which means that the
// request did not take effect.
func answered(err error) bool {
	_, ok := errors.AsType[libvirt.Error](err)
	return ok
}

func exists(err error) bool {
	e, ok := errors.AsType[libvirt.Error](err)
	return ok && e.Code == uint32(libvirt.ErrStorageVolExist)
}

func (p pool) path(volume string) string { return p.folder + "/" + volume }
