package main

import (
	"os"
	"strings"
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
		if n := strings.Count(string(text), m.from); n != 1 {
			t.Errorf("%s (%s): %q is %d times in %s: %v", m.rule, m.what, m.from, n, m.file, err)
		}
	}
}
