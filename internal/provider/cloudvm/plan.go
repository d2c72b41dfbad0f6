package cloudvm

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

func (p *protocol) Plan(ctx context.Context, req provider.CreateRequest) (string, error) {
	if err := ctx.Err(); err != nil {
		return "", p.fail(provider.ErrTransient, "plan", "", err)
	}
	id, err := p.plan(req)
	if err != nil {
		return "", p.fail(provider.ErrPermanent, "plan", "", err)
	}
	return id, nil
}

func (p *protocol) plan(req provider.CreateRequest) (string, error) {
	id, err := p.driver.Plan(req)
	switch {
	case err != nil:
		return "", err
	case req.UID == "" || req.Name != provider.NameFromUID(req.UID):
		return "", fmt.Errorf("name %q is not the one derived from the UID", req.Name)
	case req.Port < 1 || req.Port > 65535:
		return "", fmt.Errorf("port %d is not within 1 to 65535", req.Port)
	}

	if err := p.checkOpen(req); err != nil {
		return "", Classified(provider.ErrPermanent, err).WithReason(provider.ReasonOpenProxyRefused)
	}
	return id, nil
}

// checkOpen rejects a proxy that anyone could use. Credentials count only if they reach the VM
// through cloud-init.
func (p *protocol) checkOpen(req provider.CreateRequest) error {
	const cure = "or configure provider %s with firewall.manage and sourceRanges, or with firewall.existingSourceRanges if your own rules restrict clients"
	switch {
	case p.restricted:
		return nil
	case req.Credentials == nil:
		return fmt.Errorf("spec.auth is missing, and the VM has an unrestricted external address, so anyone could use the proxy; set spec.auth, "+
			cure, p.name)
	case req.Credentials.Password == "" || !strings.Contains(req.CloudInit, req.Credentials.Password):
		return fmt.Errorf("spec.auth has no effect because cloudInit does not use ${PROXY_PASSWORD}, and the VM has an unrestricted external "+
			"address, so anyone could use the proxy; use the variable, "+cure, p.name)
	}
	return nil
}

// CheckUserData returns an error if cloudInit is longer than limit bytes or is not valid UTF-8.
func CheckUserData(cloudInit string, limit int) error {
	if len(cloudInit) > limit {
		return fmt.Errorf("cloudInit has %d bytes, but the cloud accepts at most %d", len(cloudInit), limit)
	}
	if !utf8.ValidString(cloudInit) {
		return errors.New("cloudInit is not valid UTF-8")
	}
	return nil
}
