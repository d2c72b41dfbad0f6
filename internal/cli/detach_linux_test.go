package cli

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/standalone"
)

func TestDetach_KeepsSecretURLsOutOfTheArgumentsAndSavesThem(t *testing.T) {
	r := newCostRig(t)
	vendor := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintln(w, r.proxyAddress)
	}))
	defer vendor.Close()
	list, hook := vendor.URL+"/list?token=zzz", vendor.URL+"/hooks/zzz"
	r.proxy = []string{"--detach", "--save", "--proxies", list, "--notify-url=" + hook, "--probe-url=http://probe.test/"}

	defer r.epx(t.Context(), "down").Run()
	expect(t, r.start(t, []string{"--proxies", list}), exit.Invalid, "--proxies can be given only once")
	expect(t, r.start(t), 0)

	dir := standalone.Dir(filepath.Join(r.dir, "data"))
	up, err := dir.Running()
	if err != nil {
		t.Fatal(err)
	}
	arguments, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", up.PID))
	if err != nil || strings.Contains(string(arguments), vendor.URL) {
		t.Errorf("the arguments are %q (%v)", arguments, err)
	}

	saved, err := dir.SavedFlags()
	if got := fmt.Sprint(saved["proxies"], saved["notify-url"]); err != nil || got != "["+list+"] ["+hook+"]" {
		t.Errorf("the saved flags are %v (%v)", saved, err)
	}
}
