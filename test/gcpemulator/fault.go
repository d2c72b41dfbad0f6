package gcpemulator

import (
	"net/http"
	"time"
)

// Fault describes how one call fails. The zero value is no fault. If several faults apply to a
// call, they are merged, and the later ones take precedence.
type Fault struct {
	// OnCall, if set, is called when the request has been received. No lock is held.
	OnCall func()
	// Hold pauses the call before it takes effect, and HoldAnswer pauses it afterwards. The pause
	// lasts until the channel is closed or the caller gives up.
	Hold, HoldAnswer <-chan struct{}
	held             func() // called when the call is paused

	// Status is the HTTP status of the error response. The response also has Reason, Message,
	// Domain (default "global"), RetryAfter (the header, verbatim) and Details (google.rpc.Status
	// details as JSON objects).
	Status                              int
	Reason, Message, Domain, RetryAfter string
	Details                             []any
	// Body is sent instead of the JSON error.
	Body string
	// HTML sends an error page, as front ends and middleboxes do.
	HTML bool
	// Reset breaks the connection without a response. Note that net/http itself retries a GET once
	// if a reused connection breaks. Hang never responds.
	Reset, Hang bool
	// Applied makes the call take effect even though the caller gets one of the failures above.
	Applied bool
	// ArriveAfter delays the call's effect. The caller gets one of the failures above, or a reset
	// if none is set.
	ArriveAfter time.Duration

	// ShowAfter delays the moment when the effect of an accepted insert or deletion becomes visible.
	ShowAfter time.Duration
	// Late makes the operation of an accepted insert or deletion fail.
	Late *Late
}

// Late describes how an operation ends.
type Late struct {
	// Errors and Warnings are those of the operation. Without errors it succeeds, even with warnings.
	Errors, Warnings []OperationError
	// Status is the operation's httpErrorStatusCode. The default depends on the first error's code.
	Status int32
	// After is the time from the request's acceptance to the operation's end. The default comes
	// from Options.Delays.
	After time.Duration
	// Leaves says what a failed insert leaves behind. A failed deletion leaves the instance
	// unchanged or, with LeavesDisk, leaves only its disk.
	Leaves Leaves
	// ZonesAvailable are the zones that the details of a stock-out error list.
	ZonesAvailable []string
}

// Leaves is what an operation that failed leaves behind.
type Leaves int

// The parts that may be left.
const (
	LeavesNothing Leaves = iota
	LeavesDisk
	LeavesInstance
)

// OperationError is an error or a warning of an operation.
type OperationError struct{ Code, Message string }

func (f *Fault) answers() bool { return f.Status != 0 || f.Body != "" || f.HTML || f.Reset || f.Hang }

// add merges other into f. The fields that other sets take precedence.
func (f *Fault) add(other Fault) {
	set(&f.Status, other.Status)
	set(&f.Reason, other.Reason)
	set(&f.Message, other.Message)
	set(&f.Domain, other.Domain)
	set(&f.RetryAfter, other.RetryAfter)
	set(&f.Body, other.Body)
	set(&f.ArriveAfter, other.ArriveAfter)
	set(&f.ShowAfter, other.ShowAfter)
	set(&f.Late, other.Late)
	set(&f.Hold, other.Hold)
	set(&f.HoldAnswer, other.HoldAnswer)

	f.HTML = f.HTML || other.HTML
	f.Reset = f.Reset || other.Reset
	f.Hang = f.Hang || other.Hang
	f.Applied = f.Applied || other.Applied

	if other.Details != nil {
		f.Details = other.Details
	}
	if other.OnCall != nil {
		f.OnCall = other.OnCall
	}
	if other.held != nil {
		f.held = other.held
	}
}

func set[T comparable](to *T, from T) {
	var zero T
	if from != zero {
		*to = from
	}
}

// write sends the response that the fault describes.
func (f *Fault) write(w http.ResponseWriter, r *http.Request) {
	switch {
	case f.Hang:
		<-r.Context().Done()
	case f.HTML:
		f.header(w)
		writeHTML(w, f.status(), http.StatusText(f.status()))
	case f.Body != "":
		f.header(w)
		w.WriteHeader(f.status())
		_, _ = w.Write([]byte(f.Body))
	case f.Status != 0 && !f.Reset:
		e := &apiError{
			code: f.Status, reason: f.Reason, message: f.Message, domain: f.Domain,
			retryAfter: f.RetryAfter, details: f.Details,
		}
		if e.message == "" {
			e.message = http.StatusText(f.Status)
		}
		if e.reason == "" {
			e.reason = usualReason(f.Status)
		}
		e.write(w)
	default:
		reset(w)
	}
}

func (f *Fault) header(w http.ResponseWriter) {
	if f.RetryAfter != "" {
		w.Header().Set("Retry-After", f.RetryAfter)
	}
}

func (f *Fault) status() int {
	if f.Status == 0 {
		return http.StatusBadGateway
	}
	return f.Status
}

// usualReason returns the default reason for a status.
func usualReason(status int) string {
	switch status {
	case http.StatusBadRequest:
		return "badRequest"
	case http.StatusUnauthorized:
		return "authError"
	case http.StatusForbidden:
		return "forbidden"
	case http.StatusNotFound:
		return "notFound"
	case http.StatusTooManyRequests:
		return "rateLimitExceeded"
	}
	return "backendError"
}
