package message

import "errors"

// ErrRequestBody says that the client has broken off or garbled the body of its request.
var ErrRequestBody = errors.New("the body of the request cannot be read")

// Progress says how far a request has got.
type Progress uint8

// The steps of a request.
const (
	// NotSent means that no byte of the request was sent.
	NotSent Progress = iota
	Sent
	// Informed means that the site has sent only interim responses.
	Informed
	// Answered means that the site may have sent its final response.
	Answered
)

// RoundTripError is why a request has got no final response.
type RoundTripError struct {
	Err      error
	Progress Progress
}

func (e *RoundTripError) Error() string { return e.Err.Error() }
