// Package rules tests the alerts of config/components/monitoring: each fires on its symptom, not on what only looks like it,
// and ends; each has a section in docs/runbooks; and nothing speaks of a metric that docs/reference/metrics.md does not have.
package rules
