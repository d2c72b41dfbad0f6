package kvm

import (
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/digitalocean/go-libvirt"
	"github.com/google/uuid"
	"golang.org/x/sync/errgroup"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/calllog"
	"github.com/egress-proxies/egress-proxies-operator/internal/providers/kvm/session"
)

// listWidth is how many domains of a host are read at a time.
const listWidth = 8

// ListByTag lists the domains and volumes that this operator installation owns, querying all hosts
// in parallel. A host that cannot be read is reported in Listing.Unread. ListByTag fails only if no
// host can be read.
func (p *Provider) ListByTag(ctx context.Context) (provider.Listing, error) {
	ctx = p.calling(ctx, "list", "")
	listing, err := p.list(ctx)
	return listing, calllog.Listed(logger(ctx), listing, err)
}

func (p *Provider) list(ctx context.Context) (provider.Listing, error) {
	ctx, cancel := p.bound(ctx)
	defer cancel()

	hosts := sorted(p.hosts)
	found, errs := make([][]provider.Instance, len(hosts)), make([]error, len(hosts))
	var wg sync.WaitGroup
	for i, name := range hosts {
		wg.Go(func() { found[i], errs[i] = p.listOn(placed(ctx, place{host: name}), p.hosts[name]) })
	}
	wg.Wait()

	var out provider.Listing
	for i, name := range hosts {
		if errs[i] != nil {
			out.Unread = append(out.Unread, "hosts/"+name)
		}
		out.Instances = append(out.Instances, found[i]...)
	}

	if len(out.Unread) == len(hosts) {
		return provider.Listing{}, p.fail("list", "", errs[0])
	}
	return out, nil
}

// listOn lists the instances on one host. It reads the volumes before the domains, so that an instance
// that is created in between is listed with its domain and is not mistaken for leftover volumes.
func (p *Provider) listOn(ctx context.Context, h *host) ([]provider.Instance, error) {
	pl, err := h.poolOn(ctx, h)
	if err != nil {
		return nil, err
	}

	names, err := volumeNames(ctx, h, pl)
	if err != nil {
		return nil, err
	}

	domains, err := h.domains(ctx)
	if err != nil {
		return nil, err
	}

	addresses := newLookup(ctx, h, &p.config, agentPatience)
	read, there := make([]*provider.Instance, len(domains)), make([]bool, len(domains))
	group, gctx := errgroup.WithContext(ctx)
	group.SetLimit(listWidth)

	for i, d := range domains {
		group.Go(func() error {
			ctx := placed(gctx, place{h.config.Name, d.Name})
			inst, err := p.listed(ctx, h, d, addresses)
			if session.Absent(err) {
				return nil // the domain was deleted after it was listed
			}
			read[i], there[i] = inst, err == nil
			return err
		})
	}

	if err := group.Wait(); err != nil {
		return nil, err
	}

	var out []provider.Instance
	whole := map[string]bool{} // UUIDs of the domains that exist, whatever their ownership metadata says
	for i, inst := range read {
		if inst != nil {
			out = append(out, *inst)
		}
		if there[i] {
			whole[uuid.UUID(domains[i].UUID).String()] = true
		}
	}

	owner := volumesOf(p.owner, h.config.Name, "", "", 0).owner
	for _, name := range names {
		v, ok := parseVolume(name)
		if !ok || v.owner != owner {
			continue
		}

		inst := p.rest(place{h.config.Name, v.name}, v)
		if !whole[inst.Identity] {
			out = append(out, inst)
			whole[inst.Identity] = true
		}
	}

	slices.SortStableFunc(out, func(a, b provider.Instance) int { return strings.Compare(a.ID, b.ID) })
	return out, nil
}

// listed returns the instance for a domain, or nil if this provider does not own the domain. For a
// foreign domain it reads only the metadata.
func (p *Provider) listed(
	ctx context.Context, h *host, d libvirt.Domain, addresses *lookup,
) (*provider.Instance, error) {
	f, err := h.marked(ctx, d)
	if err != nil || !p.owner.Owns(f.marks) || p.strange(h, f, f.marks.UID) != nil {
		return nil, err
	}
	if f.power, err = h.power(ctx, d); err != nil {
		return nil, err
	}
	return p.instance(ctx, h, f, addresses)
}
