package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

func TestRun_FailsUnlessEverythingPassed(t *testing.T) {
	tier.Standard(t)
	result := func(action, test string, seconds int) string {
		return fmt.Sprintf(`echo '{"Action":%q,"Package":"p","Test":%q,"Elapsed":%d}';`, action, test, seconds)
	}
	pass := result("pass", "TestA", 1)

	for name, c := range map[string]struct {
		commands []string
		ok       bool
		prints   string
	}{
		"two commands pass": {[]string{pass, result("pass", "TestB", 2)}, true, "2.0s p TestB\n   1.0s p TestA\n2 passed, 0 failed, 0 skipped\n"},
		"a test fails":      {[]string{pass, result("fail", "TestB", 2)}, false, "1 passed, 1 failed"},
		"a failure's message is repeated at the end": {[]string{`echo '{"Action":"output","Package":"p","Test":"TestB","Output":"wrong"}';` + result("fail", "TestB", 2)}, false, "failed: p TestB\n    wrong\n0 passed"},
		"a command dies":    {[]string{pass + "exit 3"}, false, "1 passed, 0 failed"},
		"nothing runs":      {[]string{result("skip", "TestA", 0)}, false, "0 passed, 0 failed, 1 skipped"},
		"a test never ends": {[]string{pass + `echo '{"Action":"output","Package":"p","Test":"TestB","Output":"timed out"}';` + result("fail", "", 1)}, false, "timed out"},
	} {
		var out strings.Builder
		if err := run(t.Context(), &out, c.commands...); (err == nil) != c.ok || !strings.Contains(out.String(), c.prints) {
			t.Errorf("%s: error %v, output:\n%s", name, err, &out)
		}
	}
}
