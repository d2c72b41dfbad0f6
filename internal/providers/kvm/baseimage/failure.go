package baseimage

import (
	"errors"
	"fmt"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/backoff"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/message"
)

// The delay before a failed download is retried. It doubles after each failure. A permanent
// failure, which needs a manual fix, gets maxBackoff immediately.
const (
	firstBackoff = 30 * time.Second
	maxBackoff   = 30 * time.Minute
)

// Progress is the error that reports that an image is still being downloaded. Its class is
// provider.ErrTransient.
type Progress struct { //nolint:errname // it reports a download in progress, not a failure
	// Image is the name of the image.
	Image string
	// Percent is the share of the file that has been received, rounded down to a multiple of 10.
	Percent int
}

// Error returns the image's name and the progress of its download.
func (p *Progress) Error() string {
	return fmt.Sprintf("image %q is being downloaded, %d %% so far", p.Image, p.Percent)
}

// Unwrap makes the class visible to errors.Is.
func (*Progress) Unwrap() error { return provider.ErrTransient }

// Failure is the error that explains why an image is missing and is not being downloaded.
type Failure struct { //nolint:errname // it is named to match Progress
	// Class is ErrTransient, ErrPermanent, ErrQuotaExceeded or ErrDenied of package provider.
	Class error
	// Message is safe to show to users. It is one line of at most 512 bytes, has no secrets, and is
	// the same for the same failure.
	Message string
	// RetryAfter is the time until Prepare will retry the download. It is 0 if retrying cannot
	// help, because the image's settings are invalid or the cache is closed.
	RetryAfter time.Duration
	// asked is the delay that the server requested in its Retry-After header.
	asked time.Duration
}

// Error returns the message.
func (f *Failure) Error() string { return f.Message }

// Unwrap makes the class visible to errors.Is. The underlying error is not exposed, because it may
// contain secrets.
func (f *Failure) Unwrap() error { return f.Class }

func fail(class error, format string, args ...any) *Failure {
	return &Failure{Class: class, Message: fmt.Sprintf(format, args...)}
}

// of returns a copy of f whose message names the image and is sanitized for display.
func (f *Failure) of(i Image) *Failure {
	named := *f
	named.Message = message.Clean(fmt.Sprintf("image %q: %s", i.Name, f.Message))
	return &named
}

// failed converts any download error to a Failure. An error from a Store keeps its class.
func (n names) failed(err error) *Failure {
	if f, ok := errors.AsType[*Failure](err); ok {
		return f
	}

	class := provider.ErrTransient
	for _, c := range []error{provider.ErrQuotaExceeded, provider.ErrDenied, provider.ErrPermanent} {
		if errors.Is(err, c) {
			class = c
			break
		}
	}
	return fail(class, "%s", n.hide(err.Error()))
}

// backoff returns the delay before the next retry after n consecutive failures, where n > 0.
func (f *Failure) backoff(n int) time.Duration {
	if f.Class == provider.ErrPermanent {
		return maxBackoff
	}
	wait := backoff.Doubling{First: firstBackoff, Limit: maxBackoff}.After(n - 1)
	return min(max(wait, f.asked), maxBackoff)
}
