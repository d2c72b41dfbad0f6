package main

import (
	"os"
	"testing"
)

// The mutants run seldom; that one has lost its line shall show with the change that took it.
func TestEveryMutantApplies(t *testing.T) {
	t.Chdir("../..")
	if err := complete(); err != nil {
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
