package through

import (
	"encoding/pem"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/proxyenv"
)

func block(kind, content string) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: []byte(content)}))
}

func TestTrust_KeepsWhatTheCommandTrustedBefore(t *testing.T) {
	dir := t.TempDir()
	file := func(name, content string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	ca, company, public := block("CERTIFICATE", "a"), block("CERTIFICATE", "b"), block("CERTIFICATE", "c")
	inherited := map[string]string{
		"REQUESTS_CA_BUNDLE": file("company", public+company+block("PRIVATE KEY", "secret")),
		"GIT_SSL_CAINFO":     filepath.Join(dir, "missing"),
		"SYSTEM_WGETRC":      file("wgetrc", "tries = 7"),
		"PHP_INI_SCAN_DIR":   "own",
	}
	trust := Trust{
		CA: []byte(ca), Roots: []string{filepath.Join(dir, "missing"), file("roots", public)},
		Dir:    t.TempDir(),
		Getenv: func(name string) string { return inherited[name] },
	}
	variables, notices, err := trust.Variables()
	if err != nil || len(notices) != 1 || !strings.Contains(notices[0], "ignoring GIT_SSL_CAINFO") {
		t.Fatal(notices, err)
	}
	for _, name := range proxyenv.BundleNames() {
		if got, _ := os.ReadFile(variables[name]); string(got) != ca+company+public {
			t.Errorf("%s names:\n%s", name, got)
		}
	}
	if got, _ := os.ReadFile(variables["SYSTEM_WGETRC"]); string(got) != "tries = 7\nca_certificate = "+
		variables["SSL_CERT_FILE"]+"\n" {
		t.Errorf("SYSTEM_WGETRC names:\n%s", got)
	}
	if got := filepath.SplitList(variables["PHP_INI_SCAN_DIR"]); !slices.Equal(got, []string{"own", trust.Dir}) {
		t.Errorf("PHP_INI_SCAN_DIR has %q", got)
	}
	if info, err := os.Stat(variables["SYSTEM_WGETRC"]); err != nil || info.Mode() != 0o600 {
		t.Errorf("the copy of a private wgetrc is %v (%v)", info, err)
	}

	trust.Roots, inherited = nil, map[string]string{"SYSTEM_WGETRC": os.DevNull}
	if _, notices, _ := trust.Variables(); len(notices) != 1 || !strings.Contains(notices[0], "no public roots") {
		t.Errorf("without roots: %q", notices)
	}
}
