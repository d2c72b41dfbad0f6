package rules

import "slices"

// Rule is one row of a Table.
type Rule[View, Result any] struct {
	// Name is the name in traces and in a Diagnosis.
	Name string
	// When is nil in a last row that decides whatever the others have left.
	When func(View) bool
	Then Result
}

// Table is an ordered list of rules.
type Table[View, Result any] struct{ rules []Rule[View, Result] }

// newTable puts the name of the table before that of each rule.
func newTable[View, Result any](name string, rules []Rule[View, Result]) Table[View, Result] {
	for i := range rules {
		rules[i].Name = name + "/" + rules[i].Name
	}
	return Table[View, Result]{rules}
}

// Decision is the result of the rule with that name. It is zero if no rule has matched.
type Decision[Result any] struct {
	Rule string
	Then Result
}

// Matched reports whether a rule has decided.
func (d Decision[Result]) Matched() bool { return d.Rule != "" }

// Decide returns the decision of the first rule that matches.
func (t Table[View, Result]) Decide(view View) Decision[Result] {
	for _, rule := range t.rules {
		if rule.When == nil || rule.When(view) {
			return Decision[Result]{Rule: rule.Name, Then: rule.Then}
		}
	}
	return Decision[Result]{}
}

func (t Table[View, Result]) names() (names []string) {
	for _, rule := range t.rules {
		names = append(names, rule.Name)
	}
	return names
}

// Names returns the names of all rules, in the order in which a rejection passes them.
func Names() []string {
	return slices.Concat(
		Intake.names(), Screen.names(), Plan.names(), Escalate.names(), Provisional.names(),
		SkipControl.names(), Control.names(), AfterControl.names(),
		Ban.names(), HoldBack.names(), PerRequest.names(),
		Amend.names(), LastTry.names(), ExtraTries.names(), WhileWaiting.names(), Recheck.names(),
	)
}
