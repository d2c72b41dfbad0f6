package installed

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

const childVariable = "TEST_TWICE_CHILD"

func TestTwice_RepeatsOnlyTheTestsThatHaveFoundAProgram(t *testing.T) {
	tier.Standard(t)
	if os.Getenv(childVariable) != "" {
		t.Run("needs (a|b)", func(t *testing.T) {
			if _, ok := Find(t, "no-such-program", "sh"); !ok {
				t.Error("the shell is hidden")
			}
		})
		t.Run("needs nothing", func(t *testing.T) {
			if os.Getenv(hiddenVariable) != "" {
				t.Error("repeated in vain")
			}
		})
		return
	}

	cmd := exec.CommandContext(t.Context(), "../../../hack/test-twice", os.Args[0], "-test.run="+t.Name())
	cmd.Env = append(os.Environ(), childVariable+"=1", hiddenVariable+"=")
	output, err := cmd.CombinedOutput()
	out := string(output)
	if err == nil || !strings.HasPrefix(out, "PASS") || !strings.Contains(out, "the shell is hidden") ||
		strings.Contains(out, "repeated in vain") {
		t.Errorf("got the error %v and the output:\n%s", err, out)
	}
}
