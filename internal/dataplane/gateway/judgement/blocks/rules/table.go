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

// row is a rule without its condition, and without the types of its table.
type row struct {
	name   string
	result any
}

func (t Table[View, Result]) rows() (rows []row) {
	for _, rule := range t.rules {
		rows = append(rows, row{rule.Name, rule.Then})
	}
	return rows
}

var allRows = slices.Concat(
	Intake.rows(), Screen.rows(), Plan.rows(), Escalate.rows(), Provisional.rows(),
	SkipControl.rows(), Control.rows(), AfterControl.rows(),
	Ban.rows(), HoldBack.rows(), PerRequest.rows(),
	Amend.rows(), LastTry.rows(), ExtraTries.rows(), WhileWaiting.rows(), Recheck.rows(),
)

// Names returns the names of all rules, in the order in which a rejection passes them.
func Names() (names []string) {
	for _, r := range allRows {
		names = append(names, r.name)
	}
	return names
}
