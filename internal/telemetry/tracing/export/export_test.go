package export

// NewFailures returns the handler that logs spans that do not arrive.
var NewFailures = newFailures

// Finish flushes and stops a tracer provider.
var Finish = finish
