package egressgateway

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway"
)

var update = flag.Bool("update", false, "rewrite the generated tables in the gateway's reference")

func TestReference_ListsTheFlagsAndMetrics(t *testing.T) {
	const path = "../../../docs/reference/gateway/running.md"
	flags := "| Flag | Default | Meaning |\n|---|---|---|\n"
	new(options).flags().VisitAll(func(f *flag.Flag) {
		_, meaning := flag.UnquoteUsage(f)
		flags += strings.ReplaceAll(fmt.Sprintf("| `--%s` | `%s` | %s |\n", f.Name, f.DefValue, meaning), "`` ", "")
	})

	families, err := newMetrics(gateway.New(gateway.Options{}), func() int { return 0 }).registry.Gather()
	if err != nil {
		t.Fatal(err)
	}

	metrics := "| Metric | Meaning |\n|---|---|\n"
	for _, family := range families {
		if strings.HasPrefix(family.GetName(), namespace) {
			metrics += fmt.Sprintf("| `%s` | %s |\n", family.GetName(), family.GetHelp())
		}
	}

	page, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}

	want := string(page)
	for name, table := range map[string]string{"flags": flags, "metrics": metrics} {
		begin, end := "<!-- "+name+" -->\n", "<!-- /"+name+" -->"
		want = regexp.MustCompile("(?s)"+begin+".*"+end).ReplaceAllLiteralString(want, begin+table+end)
	}

	if *update {
		err = os.WriteFile(path, []byte(want), 0o600)
	} else if want != string(page) {
		t.Errorf("%s is out of date; run make generate", path)
	}

	if err != nil {
		t.Fatal(err)
	}
}

func TestRun_BadFlagsAreNamed(t *testing.T) {
	t.Setenv("GATEWAY_TOKEN", "token-of-the-gateways")
	for args, want := range map[string]string{
		"--api=":                        "--api",
		"--api=http://u:secret@a":       "--api",
		"--max-sessions=0":              "--max-sessions",
		"--dial-timeout=1ms":            "--dial-timeout",
		"--allow-destinations=10.0.0.1": "--allow-destinations",
		"--tls-cert-file=a.pem":         "--tls-key-file",
		"--api-ca-file=" + os.DevNull:   "--api-ca-file",
		"--listen=":                     "--listen",
		"secret":                        "argument",
	} {
		var out strings.Builder
		code := Run([]string{"--api=http://127.0.0.1:1", args}, &out, &out)
		if code != 2 || !strings.Contains(out.String(), want) || strings.Contains(out.String(), "secret") {
			t.Errorf("%s: exit code %d and %q", args, code, out.String())
		}
	}
}
