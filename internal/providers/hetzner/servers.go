package hetzner

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/hetznercloud/hcloud-go/v2/hcloud"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/calllog"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/cloudvm"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/message"
)

// states maps a server's status. Any other status, such as migrating, is Unknown.
var states = map[hcloud.ServerStatus]provider.State{
	hcloud.ServerStatusInitializing: provider.StateProvisioning,
	hcloud.ServerStatusStarting:     provider.StateProvisioning,
	hcloud.ServerStatusRunning:      provider.StateRunning,
	hcloud.ServerStatusStopping:     provider.StateStopped,
	hcloud.ServerStatusOff:          provider.StateStopped,
	hcloud.ServerStatusDeleting:     provider.StateDeleting,
}

func (d *driver) describe(s *hcloud.Server) provider.Instance {
	inst := provider.Instance{
		ID: d.scope + s.Name, Identity: strconv.FormatInt(s.ID, 10), CreatedAt: s.Created.UTC(),
		State: provider.StateUnknown, Message: message.Clean("the server is " + string(s.Status)),
	}
	if state, ok := states[s.Status]; ok {
		inst.State = state
	}
	return cloudvm.Describe(inst, decodeLabels(s.Labels), s.PublicNet.IPv4.IP.String())
}

func (d *driver) page(
	ctx context.Context, opts hcloud.ServerListOpts,
) (servers []*hcloud.Server, total int, err error) {
	var resp *hcloud.Response
	if err := d.api.Do(ctx, cloudvm.Request{Name: "list servers"}, func(ctx context.Context) error {
		servers, resp, err = d.client.Server.List(ctx, opts)
		return listed(resp, err)
	}); err != nil {
		return nil, 0, err
	}
	if resp.Meta.Pagination.TotalEntries == 0 && resp.Meta.Pagination.NextPage != 0 {
		return nil, 0, cloudvm.ErrNotAList // The API may omit the total, and then the list cannot be read completely.
	}
	return servers, resp.Meta.Pagination.TotalEntries, nil
}

func (d *driver) Find(ctx context.Context, op cloudvm.Op, ref provider.Ref) (found cloudvm.Found, err error) {
	servers, _, err := d.page(ctx, hcloud.ServerListOpts{Name: strings.TrimPrefix(ref.ID, d.scope)})
	if err != nil || len(servers) == 0 {
		return found, err
	}

	inst := d.describe(servers[0])
	if op == cloudvm.OpGet && servers[0].Status == hcloud.ServerStatusOff {
		err = d.explainOff(ctx, servers[0], &inst)
	}
	return cloudvm.Found{Machines: []provider.Instance{inst}}, err
}

// explainOff tells a stopped server from one that has not started yet or has failed to start. All
// three are off.
func (d *driver) explainOff(ctx context.Context, s *hcloud.Server, inst *provider.Instance) error {
	var actions []*hcloud.Action
	err := d.api.Do(ctx, cloudvm.Request{Name: "list server actions"}, func(ctx context.Context) (err error) {
		var resp *hcloud.Response
		actions, resp, err = d.client.Server.Action.ListFor(ctx, s, hcloud.ActionListOpts{Sort: []string{"id:desc"}})
		return listed(resp, err)
	})
	if status := cloudvm.Response(err).Status; status >= http.StatusBadRequest && status != http.StatusTooManyRequests {
		// An error would keep the server from being deleted, and Stopped would replace a server
		// that is only starting.
		inst.State = provider.StateUnknown
		inst.Message = message.Clean("the server is off for an unknown reason: " + provider.Cause(err))
		return nil
	}

	if err != nil {
		return err
	}

	for _, a := range actions {
		switch {
		case a.Command != "create_server" && a.Command != "start_server":
		case a.Status == hcloud.ActionStatusRunning:
			inst.State, inst.Message = provider.StateProvisioning, "the server is starting"
			return nil
		case a.Status == hcloud.ActionStatusError:
			inst.State, inst.Err = provider.StateFailed, errors.New(calllog.Redact(ctx,
				a.Command+": "+a.ErrorMessage+" ("+a.ErrorCode+")"))
			if class := classes[hcloud.ErrorCode(a.ErrorCode)]; class != nil {
				inst.Err = cloudvm.Classified(class, inst.Err)
			}
			if soldOut(hcloud.ErrorCode(a.ErrorCode), a.ErrorMessage) && s.ServerType != nil && s.Location != nil {
				inst.Err = d.stock.Advise(ctx, inst.Err, s.ServerType.Name, s.Location.Name)
			}
		}
	}

	if inst.State != provider.StateStopped {
		return nil
	}

	// The start may have finished between the two requests, so the server is read again before it
	// is called stopped.
	servers, _, err := d.page(ctx, hcloud.ServerListOpts{Name: s.Name})
	if len(servers) > 0 {
		*inst = d.describe(servers[0])
	}
	return err
}

func (d *driver) Delete(ctx context.Context, machine provider.Instance) error {
	id, err := strconv.ParseInt(machine.Identity, 10, 64)
	if err != nil {
		return err
	}
	if machine.State == provider.StateDeleting {
		return nil
	}

	err = d.api.Do(ctx, cloudvm.Request{Name: "delete server", Write: true}, func(ctx context.Context) error {
		_, _, err := d.client.Server.DeleteWithResult(ctx, &hcloud.Server{ID: id})
		return err
	})
	if cloudvm.Response(err).Code == string(hcloud.ErrorCodeNotFound) {
		return nil
	}
	return err
}

// own selects the servers of this installation.
func (d *driver) own(page, size int) hcloud.ServerListOpts {
	var terms []string
	for key, value := range encodeLabels(map[string]string{
		provider.LabelInstallation: d.owner.Installation,
		provider.LabelCluster:      d.owner.Cluster,
	}) {
		terms = append(terms, key+"="+value)
	}

	slices.Sort(terms)
	return hcloud.ServerListOpts{
		Page: page, PerPage: size, LabelSelector: strings.Join(terms, ","),
		Sort: []string{"id:asc"},
	}
}

func (d *driver) List(ctx context.Context) (listing provider.Listing, err error) {
	servers, err := cloudvm.NumberedPages(func(s *hcloud.Server) int64 {
		return s.ID
	}, func(number int) ([]*hcloud.Server, int, error) {
		return d.page(ctx, d.own(number, pageSize))
	})
	for _, s := range servers {
		listing.Instances = append(listing.Instances, d.describe(s))
	}
	return listing, err
}

func (d *driver) Probe(ctx context.Context) error {
	_, _, err := d.page(ctx, d.own(1, 1))
	return err
}
