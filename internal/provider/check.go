package provider

import (
	"context"
	"time"
)

// Checker is implemented by providers that can check the health of their backend.
type Checker interface {
	// Check probes each part of the backend with the same credentials, scope and kind of request as
	// ListByTag and Create. It returns one status for each part, sorted by Target, and never fails
	// as a whole. Once ctx ends, it returns promptly, with CheckTimeout for the parts that have not
	// responded. It does not interfere with other calls of the provider.
	Check(ctx context.Context) []TargetStatus
}

// TargetStatus is the health of one part of a backend that can fail independently, such as an API
// server, a project or a host.
type TargetStatus struct {
	// Target names the part of the backend. It is unique within the provider.
	Target string
	Ready  bool
	// Reason is one of the Check constants, or a provider-specific reason for a failure that needs
	// a different fix.
	Reason string
	// Message gives details, and may be empty. It is deterministic, has at most 512 bytes and
	// contains no secrets.
	Message string
	// Latency is how long the backend took to respond.
	Latency time.Duration
	// Details are facts for troubleshooting, such as versions and remaining quota. There are at
	// most 32 entries.
	Details map[string]string
}

// NoFreeAddress is a part of the message of an ErrQuotaExceeded whose cause is that the provider's
// own list of addresses is used up.
const NoFreeAddress = "no free address in the pool"

// WarningPrefix begins the Message of a ready backend whose configuration works but is unsafe.
const WarningPrefix = "warning: "

// Warn adds text to the Message of a ready backend. It does nothing if text is empty, or if the
// backend is not ready, because the Message then explains the failure.
func (s *TargetStatus) Warn(text string) {
	switch {
	case text == "" || !s.Ready:
	case s.Message == "":
		s.Message = WarningPrefix + text
	default:
		s.Message += "; " + text
	}
}

// Values of TargetStatus.Reason. A ready target always has the reason CheckReachable, and the
// others say why it is not ready.
const (
	CheckReachable    = "Reachable"
	CheckTimeout      = "Timeout"
	CheckUnreachable  = "Unreachable"
	CheckUnauthorized = "Unauthorized"
	CheckForbidden    = "Forbidden"
	CheckAPIError     = "APIError"
)
