package aws

import (
	"errors"
	"strings"

	"github.com/aws/smithy-go"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/cloudvm"
)

// classes classifies error codes, and the state reasons of instances that failed after they were
// accepted.
var classes = map[string]error{
	"VcpuLimitExceeded":                   provider.ErrQuotaExceeded,
	"InstanceLimitExceeded":               provider.ErrQuotaExceeded,
	"MaxSpotInstanceCountExceeded":        provider.ErrQuotaExceeded,
	"AddressLimitExceeded":                provider.ErrQuotaExceeded,
	"VolumeLimitExceeded":                 provider.ErrQuotaExceeded,
	"InsufficientFreeAddressesInSubnet":   provider.ErrQuotaExceeded,
	"InsufficientInstanceCapacity":        provider.ErrQuotaExceeded,
	"UnfulfillableCapacity":               provider.ErrQuotaExceeded,
	"SpotMaxPriceTooLow":                  provider.ErrQuotaExceeded,
	"Server.InsufficientInstanceCapacity": provider.ErrQuotaExceeded,
	"Client.VolumeLimitExceeded":          provider.ErrQuotaExceeded,
	// A first launch in a region can be held for hours.
	"PendingVerification": provider.ErrQuotaExceeded,

	"RequestLimitExceeded":        provider.ErrTransient,
	"Throttling":                  provider.ErrTransient,
	"InvalidGroup.NotFound":       provider.ErrTransient, // A new group is not visible everywhere at once.
	"InvalidGroup.Duplicate":      provider.ErrTransient,
	"InvalidPermission.Duplicate": provider.ErrTransient,
	"InvalidPermission.NotFound":  provider.ErrTransient,
	"Server.InternalError":        provider.ErrTransient,

	// This usually means that the volume's KMS key cannot be used.
	"Client.InternalError":            provider.ErrPermanent,
	"Client.InvalidSnapshot.NotFound": provider.ErrPermanent,

	"AuthFailure":           provider.ErrDenied,
	"InvalidClientTokenId":  provider.ErrDenied,
	"SignatureDoesNotMatch": provider.ErrDenied,
	"ExpiredToken":          provider.ErrDenied,
	// The session token has expired or the clock is wrong, and either fails every request.
	"RequestExpired": provider.ErrDenied,
}

func (d *driver) Explain(err error) (code, message string, class error) {
	if e, ok := errors.AsType[smithy.APIError](err); ok {
		// The encoded message differs in every response, and would rewrite the Proxy's status each time.
		message, _, _ = strings.Cut(e.ErrorMessage(), " Encoded authorization failure message")
		// The zone does not offer the type, or takes no more launches. As in a stock-out, the
		// message names the zones that do.
		if e.ErrorCode() == "Unsupported" && strings.Contains(message, "Availability Zone") {
			return e.ErrorCode(), message, provider.ErrQuotaExceeded
		}
		if e.ErrorCode() == "ExpiredToken" || e.ErrorCode() == "RequestExpired" {
			message = strings.TrimSuffix(message, ".") + "; " + cloudvm.RenewalAdvice
		}
		return e.ErrorCode(), message, classes[e.ErrorCode()]
	}
	return "", "", nil
}
