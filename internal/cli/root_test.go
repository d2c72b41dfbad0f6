package cli

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
)

func TestRoot_RejectsAWrongCommandLine(t *testing.T) {
	isolate(t)
	runSteps(t, nil, []step{
		{"craete", exit.Invalid, `(?s)unknown command.*Run epx --help`},
		{"completion zssh", exit.Invalid, `must be followed by bash`},
		{"url --session=", exit.Invalid, `--session is empty\n$`},
		{"status -n Team", exit.Invalid, `--namespace must be`},
		{"stop --help", 0, `Stop epx serve or epx up`},
		{"status", exit.Unreachable, `not running`},
	})
}

func TestLaptop_ExplainsTheImageAndStaysAClient(t *testing.T) {
	home := t.TempDir()
	for name, value := range map[string]string{
		"HOME": home, "XDG_DATA_HOME": "", "EPX_DATA_DIR": "", "EGRESS_API": "",
		"KUBECONFIG": filepath.Join(home, "none"), "KUBERNETES_SERVICE_HOST": "",
	} {
		t.Setenv(name, value)
	}

	operator := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		json.NewEncoder(w).Encode(map[string]string{
			"url": "http://gateway.test:3128", "username": "u", "password": "p",
		})
	}))
	defer operator.Close()

	const image = "docker run -d --name epx"
	for _, c := range []struct {
		command string
		code    int
		says    string
	}{
		{"up", 2, image},
		{"up --demo --detach", 2, image},
		{"down --destroy", 2, "docker stop epx"},
		{"env", 2, "docker exec epx epx env"},
		{"logs etcd", 2, "docker exec epx epx logs"},
		{"logs", 3, "docker exec epx epx logs"},
		{"create provider cloud --type hetzner", 2, image},
		{"create provider cloud --type hetzner --context production", 2, "a cluster has its own"},
		{"delete pool de --data-dir " + home, 2, "--data-dir and EPX_DATA_DIR apply only to epx up"},
		{"status", 3, "set EGRESS_API and DISCOVERY_TOKEN, or set KUBECONFIG"},
		{"scale pool de --replicas 2 --api " + operator.URL, 3, "docker exec -i epx epx"},
		{"url --api " + operator.URL, 0, "http://u:p@gateway.test:3128"},
	} {
		var out strings.Builder
		code := execute(t.Context(), &factory.Factory{
			Program: factory.NewProgram("darwin", strings.Fields("epx "+c.command)),
			Out:     &out, Notes: &out,
		})
		if code != c.code || !strings.Contains(out.String(), c.says) {
			t.Errorf("epx %s: code %d, %q; want %d, %q", c.command, code, &out, c.code, c.says)
		}
	}

	if entries, _ := os.ReadDir(home); len(entries) > 0 {
		t.Errorf("the commands have left %v", entries)
	}
}

func TestProgramName(t *testing.T) {
	for _, c := range []struct {
		goos, first, name string
		plugin            bool
	}{
		{"linux", "bin/epx", "bin/epx", false},
		{"darwin", "/usr/local/bin/kubectl-epx", "kubectl-epx", true},
		{"windows", `C:\My Tools\epx.exe`, "epx", false},
		{"windows", `C:\My Tools\kubectl-epx.EXE`, "kubectl-epx", true},
	} {
		if p := factory.NewProgram(c.goos, []string{c.first}); p.Name != c.name || p.Plugin != c.plugin {
			t.Errorf("%s on %s gives %s, %t", c.first, c.goos, p.Name, p.Plugin)
		}
	}
}

func TestRoot_SuggestsTheFlagThatWasMeant(t *testing.T) {
	isolate(t)
	runSteps(t, nil, []step{
		{"run --isnpect true", exit.Invalid, `unknown flag: --isnpect; did you mean --inspect\?\n`},
		{"run --inspection true", exit.Invalid, `did you mean --inspect\?`},
		{"run --wiat=1 true", exit.Invalid, `did you mean --wait\?`},
		{"run --price=4 true", exit.Invalid, `did you mean --price-per-gb, --price-per-hour or --price-per-request\?`},
		{"run -proxy=joe:secret@host:1 true", exit.Invalid, `^epx: unknown flag: -proxy; did you mean --proxy\?\n`},
		{"get proxies --namespcae=a", exit.Invalid, `did you mean --namespace\?`},
		{"run --banana true", exit.Invalid, `unknown flag: --banana\n`},
		{"run -x true", exit.Invalid, `unknown flag: -x\n`},
	})
}
