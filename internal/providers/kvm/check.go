package kvm

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"time"

	"github.com/digitalocean/go-libvirt"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/providers/kvm/dial"
	"github.com/egress-proxies/egress-proxies-operator/internal/providers/kvm/session"
)

// Reasons for a failed host check, in addition to the reasons that all providers share. Each of them
// needs a different fix. The reasons that package dial defines can also appear in a host's status.
const (
	CheckHostMismatch    = "HostMismatch"
	CheckPoolNotFound    = "PoolNotFound"
	CheckPoolUnusable    = "PoolUnusable"
	CheckNetworkNotFound = "NetworkNotFound"
)

// Check queries all hosts in parallel for what instances need: the libvirt and hypervisor versions, free
// memory, the domains, the storage pool with its free space, and the network. A host that does not
// respond in time does not delay the other hosts, and its connection stays open for other callers.
func (p *Provider) Check(ctx context.Context) []provider.TargetStatus {
	ctx, cancel := p.bound(p.calling(ctx, "check", ""))
	defer cancel()

	hosts := sorted(p.hosts)
	out := make([]provider.TargetStatus, len(hosts))
	var wg sync.WaitGroup
	for i, name := range hosts {
		wg.Go(func() { out[i] = p.hosts[name].check(placed(ctx, place{host: name})) })
	}
	wg.Wait()

	warning := provider.ClientsWarning("clients", p.config.Clients)
	for i := range out {
		out[i].Warn(warning)
	}
	return out
}

func (h *host) check(ctx context.Context) provider.TargetStatus {
	began := time.Now()
	s := provider.TargetStatus{Target: h.config.Name, Details: map[string]string{}}
	version, err := ask(ctx, h, "ConnectGetLibVersion", session.API.ConnectGetLibVersion)
	s.Latency = time.Since(began)
	if err == nil {
		s.Details["libvirt"] = dotted(version)
		err = h.inspect(ctx, s.Details)
	}

	if err != nil {
		s.Reason, s.Message = checkReason(ctx, err), message.Clean(err.Error())
		logger(ctx).V(1).Info("host not ready", "reason", s.Reason, "error", s.Message)
		return s
	}

	s.Ready, s.Reason = true, provider.CheckReachable
	logger(ctx).V(2).Info("host ready")
	return s
}

// inspect adds the host's figures to details and returns the first problem that it finds.
func (h *host) inspect(ctx context.Context, details map[string]string) error {
	qemu, err := ask(ctx, h, "ConnectGetVersion", session.API.ConnectGetVersion)
	if err != nil {
		return err
	}

	details["hypervisor"] = dotted(qemu)
	memory, err := h.memory(ctx)
	if err != nil {
		return err
	}

	details["memoryTotalMiB"] = strconv.FormatUint(memory["total"]>>10, 10)
	details["memoryFreeMiB"] = strconv.FormatUint((memory["free"]+memory["buffers"]+memory["cached"])>>10, 10)
	all, err := h.domains(ctx)
	if err != nil {
		return err
	}

	details["domains"] = strconv.Itoa(len(all))
	pl, err := h.pool(ctx)
	if err != nil {
		return err
	}

	capacity, available, err := h.room(ctx, h, pl.StoragePool)
	if err != nil {
		return err
	}

	details["poolCapacityGiB"] = strconv.FormatUint(capacity>>30, 10)
	details["poolFreeGiB"] = strconv.FormatUint(available>>30, 10)
	if h.config.Network == "" {
		return nil
	}
	return h.hasNetwork(ctx)
}

func (h *host) hasNetwork(ctx context.Context) error {
	return tell(ctx, h, "NetworkLookupByName", func(api session.API) error {
		_, err := api.NetworkLookupByName(h.config.Network)
		return err
	})
}

// dotted formats a libvirt version number (major*1000000 + minor*1000 + release) as
// "major.minor.release".
func dotted(v uint64) string { return fmt.Sprintf("%d.%d.%d", v/1000000, v/1000%1000, v%1000) }

// checkReason maps the error of a failed check to the reason that the host's status reports.
func checkReason(ctx context.Context, err error) string {
	if e, ok := errors.AsType[*dial.Error](err); ok {
		if e.Reason == dial.Timeout {
			return provider.CheckTimeout
		}
		return e.Reason
	}
	if _, ok := errors.AsType[*session.MismatchError](err); ok {
		return CheckHostMismatch
	}
	if _, ok := errors.AsType[*sameHostError](err); ok {
		return CheckHostMismatch
	}

	if _, ok := errors.AsType[*poolError](err); ok {
		return CheckPoolUnusable
	}
	if _, ok := errors.AsType[*noAnswerError](err); ok || ctx.Err() != nil || errors.Is(err, context.DeadlineExceeded) {
		return provider.CheckTimeout
	}
	if session.Lost(err) || session.Unopened(err) {
		return provider.CheckUnreachable
	}

	if e, ok := errors.AsType[libvirt.Error](err); ok {
		switch libvirt.ErrorNumber(e.Code) { //nolint:exhaustive,gosec // error codes are small, and only these need their own result
		case libvirt.ErrNoStoragePool:
			return CheckPoolNotFound
		case libvirt.ErrNoNetwork:
			return CheckNetworkNotFound
		case libvirt.ErrAuthFailed, libvirt.ErrAuthCancelled, libvirt.ErrAuthUnavailable:
			return provider.CheckUnauthorized
		case libvirt.ErrAccessDenied, libvirt.ErrOperationDenied:
			return provider.CheckForbidden
		}
	}
	return provider.CheckAPIError
}
