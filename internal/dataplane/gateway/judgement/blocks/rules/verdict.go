package rules

// Verdict says what has caused a rejection. Package retry decides from it what happens to the request
// next (retry/decide_rejections.go). With Ruling.Final, no further try follows, whatever the verdict.
type Verdict uint8

// The verdicts on a rejected try. A free retry is one for which the rejected try does not count
// against maxTries. A request gets a bounded number of them, and only until its deadline.
const (
	// Undecided means that a control request is under way. The request waits for it. If it cannot
	// wait any longer, its client gets the site's response.
	Undecided Verdict = iota
	// ExitRefused means that the exit is banned, quarantined, dropped or replaced. The request gets a
	// free retry through another exit at once, unless it belongs to a strict session and was refused.
	ExitRefused
	// Paused means that the exit or the request's login is paused. The request gets a free retry, and
	// may wait for an exit. WhileWaiting also uses Paused for a free retry although this
	// exit has not been paused, for example with ConcurrentPage.
	Paused
	// PausedOnSuspicion means that the exit is paused without a control request. The request gets a
	// free retry, but the try counts later (Diagnosis.Strikes) unless the exit turns out to have
	// caused the rejection.
	PausedOnSuspicion
	// ProbablyOccasional means that the exit stays in use without a control request. The request
	// gets a free retry, but the try counts later (Diagnosis.Strikes) unless the exit turns out to
	// have caused the rejection.
	ProbablyOccasional
	// Forbidden means that the site refuses the URL. The try counts against maxTries. The request
	// is usually given up at its second such verdict, but a higher tier of proxies may get one try.
	Forbidden
	// Occasional means that the URL or chance is to blame, so that a later try may succeed. The try
	// counts against maxTries, and the request is retried after a pause if it has tries and time
	// left. Occasional can also be Final, as for a HEAD that the site does not support, and then
	// there is no retry.
	Occasional
	// Unknown means that no control request could show what has caused the rejection. The try
	// counts against maxTries. If the request has tries left, it is usually retried: at once, after
	// a pause, or in a higher tier of proxies.
	Unknown
)

var verdictNames = [...]string{
	Undecided: "Undecided", ExitRefused: "ExitRefused", Paused: "Paused", PausedOnSuspicion: "PausedOnSuspicion",
	ProbablyOccasional: "ProbablyOccasional", Forbidden: "Forbidden", Occasional: "Occasional", Unknown: "Unknown",
}

// String returns the name of the constant, as the tables have it.
func (v Verdict) String() string { return verdictNames[v] }

// IsProvisional reports whether v has come without a control request, so that the URL may still
// have caused the rejection.
func (v Verdict) IsProvisional() bool { return v == PausedOnSuspicion || v == ProbablyOccasional }

// LeavesURLInDoubt reports whether v says that the exit is not known to have caused the rejection,
// even after a control request was sent or found useless.
func (v Verdict) LeavesURLInDoubt() bool { return v == Forbidden || v == Occasional || v == Unknown }

// Ruling is what a rule says about a rejected request.
type Ruling struct {
	Verdict Verdict
	// BlamesRequest says that the URL, the credentials or chance is taken for the cause, and not the
	// exit. The rejection then counts against the request's login and its URL.
	BlamesRequest bool
	// ExitNotCleared says that the exit may still have caused the rejection. If the request then
	// succeeds through another exit, this one is checked again.
	ExitNotCleared bool
	// MovedOn says that the request leaves its exit without a control request, because its next try
	// shows just as well whether the URL works.
	MovedOn bool
	// NoSearch says that the request is not worth a search through all exits, because its file is
	// probably missing or its method unsupported.
	NoSearch bool
	// OnLogin says that the request's credentials are limited, so that no other tier helps.
	OnLogin bool
	// Final says that the request gets no further try. A row of Screen sets it directly, and
	// package blocks also sets it whenever a row of LastTry matches.
	Final bool
}

// Diagnosis is what a rejection has turned out to mean.
type Diagnosis struct {
	Ruling
	// Rule is the name of the rule that has given the verdict.
	Rule string
	// LastTryRule is the name of the row of LastTry that has set Final, if any.
	LastTryRule string
	// Strikes counts the request's earlier tries that were judged without a control request, and
	// for which the exit has not turned out to have caused the rejection.
	Strikes int
	// ExtraTries counts the tries so far, this one included, that prove little, for example because
	// the site was rejecting many URLs that work. It is not the number of tries that are left:
	// package retry may allow that many beyond maxTries. It has no effect with Final.
	ExtraTries int
	// BlamesCookies says that the exit works, and that the request's cookies are a likelier cause
	// than its URL.
	BlamesCookies bool
	// MayBeDeadLink is the result of Rejection.MayBeDeadLink.
	MayBeDeadLink bool
	// LinkTests is the result of Judged.LinkTests.
	LinkTests LinkTests
}
