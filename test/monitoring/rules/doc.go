// Package rules tests the alerts in config/components/monitoring. Each alert must fire on its
// symptom, stay silent in similar but harmless cases, resolve after recovery, and have a section in
// docs/runbooks. Every metric that is mentioned must be listed in docs/reference/metrics.md.
package rules
