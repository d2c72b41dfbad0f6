package gcp

import (
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// meaning assigns an error class to Compute Engine error codes. A code is the reason in an error
// response, or the code of an operation's error.
type meaning struct {
	class error
	// codes are compared without regard to case and underscores, so quotaExceeded equals
	// QUOTA_EXCEEDED. A trailing * matches any suffix.
	codes []string
}

// meanings classifies the error codes of both responses and operations. If an error has several
// codes, the first matching row wins, so errors that a person must fix take precedence over errors
// that may clear up.
var meanings = []meaning{
	{provider.ErrPermanent, []string{
		"invalid", "INVALID_FIELD_VALUE", "INVALID_USAGE", "INVALID_ARGUMENT",
		"required", "badRequest", "UNSUPPORTED_OPERATION",
		"RESOURCE_NOT_FOUND", "IMAGE_NOT_FOUND", "notFound", "conditionNotMet",
		"CONDITION_NOT_MET", "PERMISSIONS_ERROR", "PERMISSION_DENIED",
		"RESOURCE_OPERATION_NOT_ALLOWED", "billingNotEnabled",
	}},
	{provider.ErrQuotaExceeded, []string{
		// The zone has no capacity, or the project's quota is used up. Neither clears up within seconds.
		"ZONE_RESOURCE_POOL_EXHAUSTED*", "REGION_RESOURCE_POOL_EXHAUSTED*",
		"RESOURCE_POOL_EXHAUSTED*", "STOCKOUT*", "IP_SPACE_EXHAUSTED*",
		"QUOTA_EXCEEDED*", "quotaExceeded", "LIMIT_EXCEEDED*", "resourcesExhausted",
	}},
	{provider.ErrTransient, []string{
		"rateLimitExceeded", "userRateLimitExceeded", "RATE_LIMIT_EXCEEDED",
		"RESOURCE_OPERATION_RATE_EXCEEDED", "concurrentLimitExceeded",
		"resourceNotReady", "RESOURCE_NOT_READY", "resourceInUseByAnotherResource",
		"RESOURCE_IN_USE_BY_ANOTHER_RESOURCE",
		"alreadyExists", "RESOURCE_ALREADY_EXISTS", "backendError", "internalError", "INTERNAL_ERROR",
		"CONFLICT", "RESOURCE_CONFLICT", "operationInProgress", "OPERATION_CANCELED_BY_USER", "timeout",
	}},
}

// meant returns the class of the first row in meanings that matches any of the codes, or nil if no
// row matches.
func meant(codes []string) error {
	for _, m := range meanings {
		for _, known := range m.codes {
			for _, code := range codes {
				if same(code, known) {
					return m.class
				}
			}
		}
	}
	return nil
}

func same(code, known string) bool {
	plain := func(s string) string { return strings.ToLower(strings.ReplaceAll(s, "_", "")) }
	if prefix, ok := strings.CutSuffix(known, "*"); ok {
		return strings.HasPrefix(plain(code), plain(prefix))
	}
	return plain(code) == plain(known)
}
