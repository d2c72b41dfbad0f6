package main

import (
	"os"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/hack/needs"
)

// TestInstallKnowsEveryNeed checks that hack/install covers every entry of wanted.
func TestInstallKnowsEveryNeed(t *testing.T) {
	script, err := os.ReadFile("../install")
	if err != nil {
		t.Fatal(err)
	}

	for _, n := range needs.Unknown(string(script), wanted) {
		t.Errorf("the script does not look for %s of package %s", n.Program, n.Package)
	}
}
