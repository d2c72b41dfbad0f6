package vmsamples

import (
	"encoding/base64"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/egress-proxies/egress-proxies-operator/config"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/installed"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

const (
	squidPort          = "3128"
	username, password = "crawler", "change-me"

	// dpkgInstalled is a dpkg that reports all packages as installed.
	dpkgInstalled = `shift; for package; do echo 'Status: install ok installed'; done`
)

var (
	withoutTLS = []string{"${PROXY_TLS_CERT}", "", "${PROXY_TLS_KEY}", ""}
	ecdsaKey   = []string{"ec", "-pkeyopt", "ec_paramgen_curve:P-256"}
)

func TestScript_RetriesTheInstallation(t *testing.T) {
	// The mirror is unreachable twice. The third attempt unpacks the packages and fails to
	// configure one.
	dir := boot(t, withoutTLS, map[string]string{
		"apt-get": `case "$*" in *install*) echo >>attempts ;; esac; [ -e attempts ] && [ $(wc -l <attempts) -ge 4 ]`,
		"dpkg": `[ "$1" = -s ] && [ -e attempts ] || exit 1
			case $(($(wc -l <attempts))) in
			3) printf 'Status: install ok %s\n' half-configured installed installed ;;
			4) ` + dpkgInstalled + ` ;;
			esac`,
	})

	if attempts, err := os.ReadFile(filepath.Join(dir, "attempts")); len(attempts) != 4 {
		t.Errorf("the script made %d attempts (%v), want 4", len(attempts), err)
	}
}

func TestScript_HidesSecretsFromOtherUsers(t *testing.T) {
	dir := boot(t, newCertificate(t, ecdsaKey...).variables(), nil)
	for _, name := range []string{"tls.key", "passwd"} {
		info, err := os.Stat(filepath.Join(dir, name))
		must(t, err)
		if info.Mode().Perm() != 0o640 {
			t.Errorf("%s has the mode %s, want 0640", name, info.Mode())
		}
	}
}

type userData struct {
	Files    []struct{ Path, Content string } `json:"write_files"`
	Commands []string                         `json:"runcmd"`
}

// render substitutes the port, the credentials and further pairs of old and new strings.
func render(t *testing.T, pairs ...string) (data userData) {
	t.Helper()
	pairs = append([]string{"${PROXY_PORT}", squidPort, "${PROXY_USERNAME}", username, "${PROXY_PASSWORD}", password}, pairs...)
	must(t, yaml.UnmarshalStrict([]byte(strings.NewReplacer(pairs...).Replace(config.CloudInit)), &data))
	return data
}

// templateFile returns a file that the template writes.
func templateFile(t *testing.T, path string) string {
	t.Helper()
	for _, f := range render(t).Files {
		if f.Path == path {
			return f.Content
		}
	}
	t.Fatalf("the template does not write %s", path)
	return ""
}

// boot does what cloud-init does with the template, in a directory that replaces /etc/squid, and
// returns that directory. Programs that would change this machine are replaced with shell scripts,
// which the argument programs can override.
func boot(t *testing.T, variables []string, programs map[string]string) string {
	t.Helper()
	tier.Standard(t)
	needOpenSSL(t)

	dir, err := os.MkdirTemp("", "epx-sample-") //nolint:usetesting // Squid's user cannot enter t.TempDir
	must(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	must(t, os.Chmod(dir, 0o755))

	data := render(t, append([]string{"/etc/squid", dir}, variables...)...)
	for _, f := range data.Files {
		if filepath.Dir(f.Path) == dir {
			must(t, os.WriteFile(f.Path, []byte(f.Content), 0o644))
		}
	}

	// An image that contains the packages needs no mirror, so the fake apt-get kills the script if
	// it is called.
	fakes := map[string]string{"dpkg": dpkgInstalled, "apt-get": "kill $PPID", "sleep": "", "systemctl": ""}
	if os.Geteuid() != 0 {
		fakes["chgrp"] = ""
	}
	maps.Copy(fakes, programs)
	bin := t.TempDir()
	for name, script := range fakes {
		must(t, os.WriteFile(filepath.Join(bin, name), []byte("#!/bin/sh\n"+script+"\n"), 0o700))
	}

	cmd := exec.CommandContext(t.Context(), "sh", "-c", strings.Join(data.Commands, "\n"))
	cmd.Dir, cmd.Env = dir, []string{"PATH=" + bin + ":" + os.Getenv("PATH")}
	if out, err := cmd.CombinedOutput(); err != nil || len(out) > 0 {
		t.Fatalf("the script ended with the error %v and printed %q", err, out)
	}
	return dir
}

func needOpenSSL(t *testing.T) {
	t.Helper()
	installed.Need(t, "openssl")
}

// certificate is a certificate and its key in PEM format.
type certificate struct{ cert, key []byte }

// newCertificate returns a self-signed certificate. newKey are the arguments of openssl req -newkey.
func newCertificate(t *testing.T, newKey ...string) certificate {
	t.Helper()
	tier.Standard(t)
	needOpenSSL(t)

	keyFile := filepath.Join(t.TempDir(), "key")
	args := append([]string{"req", "-x509", "-nodes", "-subj", "/CN=proxy", "-keyout", keyFile, "-newkey"}, newKey...)
	cert, err := exec.CommandContext(t.Context(), "openssl", args...).Output()
	must(t, err)
	key, err := os.ReadFile(keyFile)
	must(t, err)
	return certificate{cert, key}
}

func (c certificate) variables() []string {
	return []string{"${PROXY_TLS_CERT}", base64.StdEncoding.EncodeToString(c.cert), "${PROXY_TLS_KEY}", base64.StdEncoding.EncodeToString(c.key)}
}
