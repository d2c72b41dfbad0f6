package cli

import (
	"strings"
	"testing"
)

func TestCreateVendor_RejectsWhatThePresetsVendorForbids(t *testing.T) {
	for _, c := range []struct{ flags, login, want string }{
		{"--preset netnut --choice country=de,GB", "", "--choice must have country=uk in place of GB"},
		{"--preset netnut --max-age 31m", "", "--max-age must be at most 30m"},
		{"--preset netnut --id-length 9", "", "--id-length must be at most 8"},
		{"--preset netnut --id-letters", "", "--id-letters cannot be used"},
		{"--preset dataimpulse --max-age 1h", "", "--max-age must be at most 30m"},
		{"--preset oxylabs --max-age 1441m", "", "--max-age must be at most 1440m"},
		{"--preset iproyal --id-length 7", "", "--id-length must be 8"},
		{"--preset iproyal --id-length 9", "", "--id-length must be 8"},
		{"--preset netnut", "zzz-res-any:zzz", `the parameter "res-"`},
		{"--preset netnut", "zzz-stc-US:zzz", "a parameter such as -res-any"},
		{"--preset webshare", "zzz-rotate:zzz", "a parameter such as -rotate"},
		{"--preset webshare", "zzz-us-12:zzz", "a parameter such as -rotate"},
		{"--preset oxylabs", "zzz-sesstime-5:zzz", `the parameter "sesstime-"`},
		{"--preset iproyal", "zzz:zzz_lifetime-5m", `the parameter "lifetime-"`},
		{"--preset dataimpulse", "zzz__cr.de;sessid.1:zzz", `the parameter "sessid."`},
	} {
		code, _, stderr := offline(t, c.login, createAcme(strings.Fields(c.flags+" --credentials-file -")...)...)
		if code != exitInvalid || !strings.Contains(stderr, c.want) || strings.Contains(stderr, "zzz") {
			t.Errorf("%s with %q: exit code %d and %q, want 2 and %q", c.flags, c.login, code, stderr, c.want)
		}
	}
}

func TestCreateVendor_AcceptsWhatThePresetsVendorAllows(t *testing.T) {
	for _, flags := range []string{
		"--preset oxylabs --max-age 24h", "--preset iproyal --id-length 8 --id-letters", "--preset netnut --choice country=uk --id-length 6",
		"--preset netnut --username-template {username}-dc-{country}-sid-{id} --max-age 2h",
	} {
		if code, _, stderr := offline(t, "", createAcme(strings.Fields(flags+" --dry-run")...)...); code != 0 {
			t.Errorf("%s: exit code %d and %q", flags, code, stderr)
		}
	}
	code, _, stderr := offline(t, "zzz-cc-US:zzz-sessid-", createAcme("--preset", "oxylabs", "--credentials-file", "-")...)
	if code == exitInvalid || !strings.Contains(stderr, `Warning: the credentials have the parameter "cc-"`) || strings.Contains(stderr, "zzz") {
		t.Errorf("a fixed country: exit code %d and %q", code, stderr)
	}
}
