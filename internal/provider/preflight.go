package provider

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
)

// Preflighter is implemented by providers that can tell beforehand whether an instance could be created.
type Preflighter interface {
	// Preflight checks the backend with free, read-only requests, and returns promptly once ctx
	// ends. It skips the checks that need a placement if req has none, and the checks that depend
	// on a failed check. Messages contain no secrets.
	Preflight(ctx context.Context, req PreflightRequest) Findings
}

// PreflightRequest describes the instance that a preflight is for.
type PreflightRequest struct {
	// Placement may be the zero value.
	Placement Placement
	Port      int32
}

// Subject is what a finding is about.
type Subject string

// The subjects of findings.
const (
	SubjectCredentials Subject = "credentials"
	SubjectPermissions Subject = "permissions"
	SubjectFirewall    Subject = "firewall"
	SubjectQuota       Subject = "quota"
	SubjectLocation    Subject = "location"
	SubjectMachineType Subject = "machine-type"
	SubjectStock       Subject = "stock"
	SubjectImage       Subject = "image"
	// SubjectNetwork appears only for a provider whose configuration names a network.
	SubjectNetwork Subject = "network"
	// SubjectPrice also says in which units of time the backend bills.
	SubjectPrice Subject = "price"
	// SubjectPlacement appears only for a placement that the provider rejects without asking the
	// backend.
	SubjectPlacement Subject = "placement"
)

// Result is the outcome of a check.
type Result string

// The results. ResultUnchecked means that the backend did not allow the check, which is not a pass.
const (
	ResultOK        Result = "ok"
	ResultWarning   Result = "warning"
	ResultFailed    Result = "failed"
	ResultUnchecked Result = "unchecked"
)

// Finding is the result of one check.
type Finding struct {
	Subject Subject
	Result  Result
	Message string
}

// Findings collects findings. A subject can have several.
type Findings []Finding

func (f *Findings) add(s Subject, r Result, format string, args ...any) {
	*f = append(*f, Finding{s, r, fmt.Sprintf(format, args...)})
}

// Pass adds a check that passed.
func (f *Findings) Pass(s Subject, format string, args ...any) { f.add(s, ResultOK, format, args...) }

// Warn adds a problem that may not stop a creation.
func (f *Findings) Warn(s Subject, format string, args ...any) {
	f.add(s, ResultWarning, format, args...)
}

// Fail adds a check that failed.
func (f *Findings) Fail(s Subject, format string, args ...any) {
	f.add(s, ResultFailed, format, args...)
}

// Skip adds a check that could not be made.
func (f *Findings) Skip(s Subject, format string, args ...any) {
	f.add(s, ResultUnchecked, format, args...)
}

// Error records a failed check of s, with the cause of err as its message.
func (f *Findings) Error(s Subject, err error) { f.Fail(s, "%s", Cause(err)) }

// Optional records the error of a request that needs a permission which the provider does not otherwise
// use. If access was denied, the check counts as skipped. Any other error counts as a failure.
func (f *Findings) Optional(s Subject, permission string, err error) {
	if Class(err) == ErrDenied {
		f.Skip(s, "this needs the optional permission %s: %s", permission, Cause(err))
	} else {
		f.Error(s, err)
	}
}

// AdmitsNobody adds a failure and returns true if every source network of a managed firewall is
// private or reserved for documentation, and at least one is reserved for documentation. A list of
// only private networks may be intended, so it causes only a warning in Checker.Check.
func (f *Findings) AdmitsNobody(sources []netip.Prefix) bool {
	err := CheckPublicClients(sources)
	public := func(n netip.Prefix) bool { return CheckPublicClients([]netip.Prefix{n}) == nil }
	if !errors.Is(err, ErrDocumentationRange) || slices.ContainsFunc(sources, public) {
		return false
	}
	f.Fail(SubjectFirewall, "firewall.sourceRanges: %v", err)
	return true
}
