package site

import (
	"maps"
	"slices"
	"sync"
)

// newerFields lists the fields of a Site that gateways of an earlier release ignore, by their names
// in the resource. Each function reports whether a Site uses the field.
var newerFields = map[string]func(*Spec) bool{
	"expect":             func(s *Spec) bool { return len(s.Expect) > 0 },
	"hostsWithHeader":    func(s *Spec) bool { return s.HostsWithHeader != nil },
	"insecureSkipVerify": func(s *Spec) bool { return len(s.UnverifiedHosts) > 0 },
	"learning":           func(s *Spec) bool { return s.NoLearning },
	"mirror":             func(s *Spec) bool { return s.Mirror },
	"refuse":             func(s *Spec) bool { return len(s.Refuse) > 0 },
	"robots":             func(s *Spec) bool { return s.Robots != "" },
	"repeatablePosts":    func(s *Spec) bool { return len(s.RepeatablePosts) > 0 },
	"streaming":          func(s *Spec) bool { return s.Streaming },
}

// NewerFields returns the sorted names of the Site fields that older gateways ignore. A gateway of
// this version tells the operator that it applies them.
func NewerFields() []string { return slices.Sorted(maps.Keys(newerFields)) }

// Support tracks which fields of a Site the connected gateways ignore. It is safe for concurrent
// use. A nil *Support records nothing.
type Support struct {
	// Changed is called when the result of Ignored may have changed. It must not block.
	Changed func()

	mu sync.Mutex
	// ignoring counts the gateways that ignore each field.
	ignoring map[string]int
}

// Connect records a gateway that applies the given fields, until disconnect is called.
func (s *Support) Connect(applied []string) (disconnect func()) {
	ignored := slices.DeleteFunc(NewerFields(), func(name string) bool { return slices.Contains(applied, name) })
	if s == nil || len(ignored) == 0 {
		return func() {}
	}
	s.count(ignored, 1)
	return func() { s.count(ignored, -1) }
}

func (s *Support) count(fields []string, change int) {
	defer s.Changed()
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.ignoring == nil {
		s.ignoring = map[string]int{}
	}
	for _, name := range fields {
		s.ignoring[name] += change
	}
}

// Ignored returns, in order, the fields that spec uses and a connected gateway ignores.
func (s *Support) Ignored(spec *Spec) (fields []string) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for name, gateways := range s.ignoring {
		if gateways > 0 && newerFields[name](spec) {
			fields = append(fields, name)
		}
	}
	slices.Sort(fields)
	return fields
}
