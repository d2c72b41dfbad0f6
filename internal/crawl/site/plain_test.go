package site

import (
	"regexp"
	"strings"
	"testing"
)

func TestPlainPrefix_EndsBeforeAnythingThatCouldBeASecret(t *testing.T) {
	for url, want := range map[string]string{
		"":                           "/",
		"/item":                      "/",
		"/admin/auth/user/":          "/admin/auth/user/",
		"/api/v2/profiles/5/":        "/api/v2/profiles/",
		"/files/a8Xk29fQ/report/1":   "/files/",
		"/search?next=/account/edit": "/",
		"/a/$(reboot)/b":             "/a/",
		strings.Repeat("/a", 100):    strings.Repeat("/a", maxPlainSegments) + "/",
	} {
		if got := PlainPrefix(url); got != want {
			t.Errorf("%q: got %q, want %q", url, got, want)
		}
	}
}

func FuzzPlainPrefix(f *testing.F) {
	f.Add("/api/v2/profiles/5/?q=/a/")
	needsNoQuotes := regexp.MustCompile(`^/([\w.-]+/)*$`)
	f.Fuzz(func(t *testing.T, url string) {
		if prefix := PlainPrefix(url); !needsNoQuotes.MatchString(prefix) || PlainPrefix(prefix) != prefix {
			t.Errorf("%q has the prefix %q", url, prefix)
		}
	})
}
