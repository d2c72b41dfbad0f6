package export

// NewFailures is what tells of spans that do not arrive.
var NewFailures = newFailures

// Finish flushes and stops a tracer provider.
var Finish = finish
