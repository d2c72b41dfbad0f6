package cli

import (
	"strings"
	"testing"
)

func TestCreateSite_AcceptsTheStatusesThatASiteDoes(t *testing.T) {
	for _, flag := range []string{"--banned-status", "--rate-limited-status"} {
		for status, valid := range map[string]bool{"199": false, "200": true, "999": true, "1000": false} {
			code, stdout, stderr := offline(t, "", "create", "site", "shop.example", "--dry-run", flag, status)
			accepted := code == 0 && strings.Contains(stdout, "- "+status)
			rejected := code == exitInvalid && strings.Contains(stderr, "from 200 to 999")
			if accepted != valid || rejected == valid {
				t.Errorf("%s %s: exit code %d: %s%s", flag, status, code, stdout, stderr)
			}
		}
	}
}
