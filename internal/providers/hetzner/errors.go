package hetzner

import (
	"errors"

	"github.com/hetznercloud/hcloud-go/v2/hcloud"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// classes classifies the codes of responses and of failed actions. The code takes precedence over
// the HTTP status, because Hetzner sends quota and maintenance errors as 403.
var classes = map[hcloud.ErrorCode]error{
	hcloud.ErrorCodeResourceLimitExceeded: provider.ErrQuotaExceeded,
	hcloud.ErrorCodeResourceUnavailable:   provider.ErrQuotaExceeded,
	hcloud.ErrorCodePlacementError:        provider.ErrQuotaExceeded,
	hcloud.ErrorCodeRateLimitExceeded:     provider.ErrTransient,
	hcloud.ErrorCodeMaintenance:           provider.ErrTransient,
	hcloud.ErrorCodeServiceError:          provider.ErrTransient,
	hcloud.ErrorCodeInvalidInput:          provider.ErrPermanent,
	hcloud.ErrorCodeInvalidServerType:     provider.ErrPermanent,
	hcloud.ErrorCodeProtected:             provider.ErrPermanent,
	hcloud.ErrorCodeUnauthorized:          provider.ErrDenied,
	// From v2.51.0, the SDK's constant for this code equals "forbidden". That code can concern a
	// single request, so it is left to the status: a forbidden read stops the provider, and a
	// forbidden creation only its Proxy.
	"token_readonly": provider.ErrDenied,
}

func (d *driver) Explain(err error) (code, message string, class error) {
	e, _ := errors.AsType[hcloud.Error](err)
	if soldOut(e.Code, e.Message) {
		return string(e.Code), e.Message, provider.ErrQuotaExceeded
	}
	return string(e.Code), e.Message, classes[e.Code]
}
