package message

import "errors"

// ErrRequestBody says that the client has broken off or garbled the body of its request.
var ErrRequestBody = errors.New("the body of the request cannot be read")

// Progress says how far the exchange of a request with a site has got.
type Progress uint8

// These are the stages of a request, in order.
const (
	// NotSent means that no byte of the request was sent.
	NotSent Progress = iota
	Sent
	// Informed means that the site has sent only interim responses.
	Informed
	// Answered means that the site may have sent its final response.
	Answered
)

// RoundTripError says why a request has got no final response, and how far it had got.
type RoundTripError struct {
	Err      error
	Progress Progress
}

func (e *RoundTripError) Error() string { return e.Err.Error() }
