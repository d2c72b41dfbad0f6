package main

import (
	"os"
	"testing"
)

// The mutants are rarely run. This test makes a change that removes a mutant's line fail at once.
func TestEveryMutantApplies(t *testing.T) {
	t.Chdir("../..")
	if err := checkCoverage(); err != nil {
		t.Error(err)
	}

	for _, m := range mutants() {
		text, err := os.ReadFile(m.file)
		if err == nil {
			_, err = m.apply(string(text))
		}
		if err != nil {
			t.Errorf("%s (%s): %q: %v", m.rule, m.what, m.from, err)
		}
	}
}
