package eventually

import (
	"context"
	"errors"
	"net/http"
)

// PatientTransport ignores the deadlines of requests, but not their cancellation. Deadlines are in
// real time, so a call can miss one on a busy machine. A program whose clock is stopped would then
// wait for ever before its next call.
type PatientTransport struct{ Next http.RoundTripper }

// RoundTrip implements http.RoundTripper.
func (p PatientTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	call := req.Context()
	patient, cancel := context.WithCancelCause(context.WithoutCancel(call))
	context.AfterFunc(call, func() {
		if !errors.Is(call.Err(), context.DeadlineExceeded) {
			cancel(context.Cause(call))
		}
	})
	return p.Next.RoundTrip(req.WithContext(patient))
}
