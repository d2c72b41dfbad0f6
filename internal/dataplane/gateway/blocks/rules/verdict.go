package rules

// Verdict says what has caused a rejection.
type Verdict uint8

// The verdicts on a rejected try.
const (
	// Undecided means that a control request is under way.
	Undecided Verdict = iota
	// ExitRefused means that the exit is banned or quarantined. The try does not count.
	ExitRefused
	// Paused means that the exit or the request's login is paused. The try does not count.
	Paused
	// PausedOnSuspicion means that the exit is paused without a control request.
	PausedOnSuspicion
	// ProbablyOccasional means that the exit stays in use without a control request.
	ProbablyOccasional
	// Forbidden means that the site refuses the URL.
	Forbidden
	// Occasional means that the URL or chance is to blame, so that a later try may succeed.
	Occasional
	// Unknown means that no control request could show the cause.
	Unknown
)

var verdictNames = [...]string{
	Undecided: "Undecided", ExitRefused: "ExitRefused", Paused: "Paused", PausedOnSuspicion: "PausedOnSuspicion",
	ProbablyOccasional: "ProbablyOccasional", Forbidden: "Forbidden", Occasional: "Occasional", Unknown: "Unknown",
}

// String returns the name of the constant, as the tables have it.
func (v Verdict) String() string { return verdictNames[v] }

// IsProvisional reports whether v has come without a control request, so that the URL may still be
// the cause.
func (v Verdict) IsProvisional() bool { return v == PausedOnSuspicion || v == ProbablyOccasional }

// LeavesURLInDoubt reports whether v says that the exit is not known to be the cause, even after a
// control request was sent or found useless.
func (v Verdict) LeavesURLInDoubt() bool { return v == Forbidden || v == Occasional || v == Unknown }

// Ruling is what a rule says about a rejected request.
type Ruling struct {
	Verdict Verdict
	// BlamesRequest says that the URL, the credentials or chance is taken for the cause, and not the
	// exit. The rejection then counts against the request's login and its URL.
	BlamesRequest bool
	// ExitNotCleared says that the exit may still be the cause. If the request then succeeds through
	// another exit, this one is checked again.
	ExitNotCleared bool
	// MovedOn says that the request leaves its exit without a control, because its next try shows
	// as much.
	MovedOn bool
	// NoSearch says that the request is not worth a search through all exits, because its file is
	// probably missing or its method unsupported.
	NoSearch bool
	// OnLogin says that the request's credentials are limited, so that no other tier helps.
	OnLogin bool
	// Final says that further tries have not helped such requests, so that this one gets none.
	Final bool
}

// Diagnosis is what a rejection has turned out to mean.
type Diagnosis struct {
	Ruling
	// Rule is the name of the rule that has given the verdict.
	Rule string
	// Strikes counts the request's earlier tries that were judged without a control request, and
	// for which the exit has not turned out to be the cause.
	Strikes int
	// ExtraTries counts the tries, this one included, that prove little because the site was
	// rejecting many URLs that work.
	ExtraTries int
	// BlamesCookies says that the exit works, and that the request's cookies are a likelier cause
	// than its URL.
	BlamesCookies bool
}
