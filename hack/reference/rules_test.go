package main

import (
	"regexp"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/rules"
)

func TestEachRuleIsExplainedOnceUnderANameThatTheAPIKeepsWhole(t *testing.T) {
	page, err := gatewayRules(root)
	if err != nil {
		t.Fatal(err)
	}

	const longestName = 64
	wellFormed := regexp.MustCompile(`^[A-Z][A-Za-z]+/[a-z-]+$`)
	listed := map[string]bool{}
	for _, row := range regexp.MustCompile("(?m)^\\| `(.*?)` \\| (.*) \\|$").FindAllStringSubmatch(page, -1) {
		name, meaning := row[1], row[2]
		if listed[name] || !wellFormed.MatchString(name) || len(name) > longestName || !strings.HasSuffix(meaning, ".") {
			t.Errorf("this row repeats a name, has a bad one, or explains nothing: %s", row[0])
		}
		listed[name] = true
	}

	for _, name := range rules.Names() {
		for _, table := range verdictTables {
			if strings.HasPrefix(name, table.name+"/") && !listed[name] {
				t.Errorf("%s is missing", name)
			}
		}
	}
}
