package blocks

import (
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks/internal/model"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks/rules"
)

// Callers need only this package for the values that its events and results have.
type (
	// Diagnosis is what a Rejection has turned out to mean.
	Diagnosis = rules.Diagnosis
	// Verdict says what has caused a Rejection.
	Verdict = rules.Verdict
)

// The verdicts, which package rules describes.
const (
	Undecided          = rules.Undecided
	ExitRefused        = rules.ExitRefused
	Paused             = rules.Paused
	PausedOnSuspicion  = rules.PausedOnSuspicion
	ProbablyOccasional = rules.ProbablyOccasional
	Forbidden          = rules.Forbidden
	Occasional         = rules.Occasional
	Unknown            = rules.Unknown
)

// Fetched is the Source of a Control that has worked for a client.
const Fetched = model.Fetched
