package registry

import (
	"context"
	"fmt"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider/message"
)

// InUse returns the instance IDs in the status of all Proxies that use the named provider. The data
// must be at least as recent as the call, so it cannot come from a stale cache. An error means that
// the IDs are unknown.
type InUse func(ctx context.Context, name string) (ids []string, err error)

// Result is the outcome of a Reload. Its lists are sorted by name.
type Result struct {
	// Err is set if the whole configuration was rejected because some providers could not be built.
	// Nothing has changed then.
	Err error
	// Added, Changed and Removed name the providers whose change has taken effect.
	Added, Changed, Removed []string
	// Refused lists the providers whose change was rejected. They stay as they were before the Reload.
	Refused []Refusal
}

// Refusal explains why one provider could not be changed or added.
type Refusal struct {
	// Name is the provider's name.
	Name string
	// Why is the kind of rejection. It shows whether the obstacle goes away by itself or needs an
	// administrator.
	Why Why
	// Text is deterministic, without secrets, and at most 512 bytes.
	Text string
}

// Why is the reason for which a provider's change was rejected, in a form that can be used as the
// reason of a condition.
type Why string

// The reasons for rejecting a change. A retry can succeed after each of them: Proxies get deleted,
// the API server recovers, and calls end.
const (
	// Disowns means that instances in use would be outside the provider's new scope.
	Disowns Why = "InUse"
	// Unasked means that the instances in use could not be determined.
	Unasked Why = "InUseUnknown"
	// Busy means that calls that use the old configuration did not end in time.
	Busy Why = "Busy"
)

func refuse(name string, why Why, format string, args ...any) *Refusal {
	return &Refusal{Name: name, Why: why, Text: message.Clean(fmt.Sprintf(format, args...))}
}
