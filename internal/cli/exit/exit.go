// Package exit gives each error of epx its exit code, and a message that says what to do next.
package exit

import (
	"errors"
	"fmt"
)

// Exit codes. Scripts depend on them, so they never change.
const (
	Failed      = 1
	Invalid     = 2
	Unreachable = 3
	NotFound    = 4
	// TooManyLost and GaveUp are for epx run: the first for --max-lost and --min-pages, and the
	// second for --give-up-after.
	TooManyLost = 5
	GaveUp      = 6
	// BudgetSpent is for the --budget of epx run, and for a Budget that keeps a run from starting.
	BudgetSpent = 7
	// JobRunning says that another run of the same job has not ended.
	JobRunning = 8
	// BySignal plus the number of a signal is the code of a run that this signal has ended.
	BySignal    = 128
	Interrupted = 130
)

// codedError sets the exit code. Without err, nothing is printed.
type codedError struct {
	code int
	err  error
}

func (e *codedError) Error() string {
	if e.err == nil {
		return ""
	}
	return e.err.Error()
}

func (e *codedError) Unwrap() error { return e.err }

func (e *codedError) ExitCode() int { return e.code }

// WithCode gives err an exit code.
func WithCode(code int, err error) error { return &codedError{code, err} }

// Silent returns an error that only sets the exit code, because the reason has been printed already.
func Silent(code int) error { return &codedError{code: code} }

// HasCode reports whether this package has given err an exit code.
func HasCode(err error) bool { return errors.As(err, new(*codedError)) }

// IsSilent reports whether err comes from Silent.
func IsSilent(err error) bool {
	coded, ok := errors.AsType[*codedError](err)
	return ok && coded.err == nil
}

// Usagef returns an error about invalid flags, arguments or files.
func Usagef(format string, args ...any) error {
	return WithCode(Invalid, fmt.Errorf(format, args...))
}

// Unreachablef returns an error about an installation that cannot be reached or used.
func Unreachablef(format string, args ...any) error {
	return WithCode(Unreachable, fmt.Errorf(format, args...))
}

// NotFoundf returns an error about a name that does not exist.
func NotFoundf(format string, args ...any) error {
	return WithCode(NotFound, fmt.Errorf(format, args...))
}
