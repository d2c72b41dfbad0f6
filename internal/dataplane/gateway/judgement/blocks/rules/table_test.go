package rules

import "testing"

func TestTheFirstRuleThatMatchesDecides(t *testing.T) {
	table := newTable("Size", []Rule[int, string]{
		{Name: "large", When: func(n int) bool { return n > 100 }, Then: "L"},
		{Name: "medium", When: func(n int) bool { return n > 10 }, Then: "M"},
	})

	for n, want := range map[int]Decision[string]{1000: {"Size/large", "L"}, 50: {"Size/medium", "M"}, 1: {}} {
		if got := table.Decide(n); got != want || got.Matched() != (n > 10) {
			t.Errorf("for %d, the decision is %+v, want %+v", n, got, want)
		}
	}
}

func TestNoTwoRulesHaveTheSameName(t *testing.T) {
	seen := map[string]bool{}
	for _, name := range Names() {
		if seen[name] {
			t.Errorf("two rules are called %s", name)
		}
		seen[name] = true
	}
}

func TestEachRuleHasAResultForTheTrace(t *testing.T) {
	for _, name := range Names() {
		if ResultOf(name) == "" {
			t.Errorf("the result of %s has no description", name)
		}
	}
}

// The handlers apply the results of these tables without asking whether a rule has matched.
func TestTheTablesThatMustDecideEndWithARuleForEverything(t *testing.T) {
	endsWithDefault(t, Plan)
	endsWithDefault(t, Provisional)
	endsWithDefault(t, Control)
	endsWithDefault(t, AfterControl)
	endsWithDefault(t, Ban)
	endsWithDefault(t, HoldBack)
	endsWithDefault(t, ExtraTries)
}

func endsWithDefault[View, Result any](t *testing.T, table Table[View, Result]) {
	t.Helper()
	for i, rule := range table.rules {
		if isLast := i == len(table.rules)-1; isLast != (rule.When == nil) {
			t.Errorf("%s: only the last rule of this table must lack a condition", rule.Name)
		}
	}
}
