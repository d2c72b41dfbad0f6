package rules

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
)

// TestQueriesOfThePagesAreValid checks that each line of a promql block is a valid query that a
// reader can paste.
func TestQueriesOfThePagesAreValid(t *testing.T) {
	t.Parallel()
	block := regexp.MustCompile("(?s)```promql\n(.*?)```")
	g := group{Name: "runbooks"}
	for _, m := range block.FindAllStringSubmatch(string(read(t, runbooks)), -1) {
		for query := range strings.Lines(m[1]) {
			g.Rules = append(g.Rules, rule{Record: fmt.Sprintf("query:%d", len(g.Rules)), Expr: strings.TrimSpace(query)})
		}
	}

	f := file{name: "queries.yaml", groups: []group{g}}
	dir := t.TempDir()
	f.write(t, dir)
	promtool(t, dir, "check", "rules", f.name)
}
