// Package export sends spans to the destination that OpenTelemetry's standard environment variables
// name.
//
// Unless the variables enable tracing, nothing is installed: spans cost nothing, log lines have no
// trace keys, and no connection is made. An invalid value is logged once, and is then treated as
// unset. If a collector does not respond, spans are lost, but the traced work is not affected, and
// the process's exit is delayed by at most 5 s.
//
// Read parses the variables, and Start applies the resulting settings.
package export
