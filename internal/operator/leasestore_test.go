package operator

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestLeaseStore_BadSettingsNameTheFlagAndNoPassword(t *testing.T) {
	t.Parallel()
	text := filepath.Join(t.TempDir(), "text")
	if err := os.WriteFile(text, []byte("hunter2"), 0o600); err != nil {
		t.Fatal(err)
	}

	for args, want := range map[string]string{
		"--lease-store=hunter2":                                   "--lease-store: must be memory",
		"--lease-store=file://leases.db":                          "absolute path",
		"--lease-store=valkey://:hunter2@a":                       "must not contain a password",
		"--lease-store-password-file=" + text:                     "require a Valkey URL",
		"--lease-store=valkey://a --lease-store-password-file=/":  "--lease-store-password-file",
		"--lease-store=valkey://a --lease-store-ca-file=" + text:  "scheme valkeys",
		"--lease-store=valkeys://a --lease-store-ca-file=" + text: "no PEM certificate",
		"--max-leases=0": "--max-leases",
	} {
		if _, err := ParseFlags(strings.Fields(args)...); err == nil ||
			!strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: got the error %v, want one with %q", args, err, want)
		}
	}
}

func TestLeaseStore_ThePasswordFileIsReadAsEditorsSaveIt(t *testing.T) {
	t.Parallel()
	o := leaseStoreOptions{passwordFile: filepath.Join(t.TempDir(), "password")}
	for _, content := range []string{
		"pass word", "pass word\n", "\uFEFFpass word\r\n",
		"\xff\xfep\x00a\x00s\x00s\x00 \x00w\x00o\x00r\x00d\x00\r\x00\n\x00", // PowerShell 5 writes UTF-16.
	} {
		if err := os.WriteFile(o.passwordFile, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		if got, err := o.readPassword(); got != "pass word" || err != nil {
			t.Errorf("%q is read as %q, %v", content, got, err)
		}
	}

	if err := os.WriteFile(o.passwordFile, []byte("p\x00w\x00"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := o.readPassword(); err == nil || !strings.Contains(err.Error(), "byte order mark") {
		t.Errorf("UTF-16 without a mark gives the error %v, want one that names the encoding", err)
	}
}
