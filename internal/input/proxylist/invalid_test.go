package proxylist_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/egress-proxies/egress-proxies-operator/internal/input/proxylist"
)

var ignoreNumbers = cmpopts.IgnoreFields(proxylist.Entry{}, "Number")

func TestInvalidEntries_AreAllNamedAndCanBeSkipped(t *testing.T) {
	const socks4 = "socks4://zzz.example:1\n"
	for _, c := range []struct{ list, columns, named, kept string }{
		{
			socks4 + "a.example:1\nzzz.example:99999\n" + socks4 + socks4 + "\n" + socks4 + "b.example:1",
			"", `^line 1: the scheme.*\(also lines 4-5, 7\)\nline 3: the port is not`, "[2 8]",
		},
		{"host,port\nzzz.example,0\n\"zzz.example,1\na.example,1", "", `^line 2: the port.*\nline 3: a quote`, "[4]"},
		{"zzz.example:x\na.example:1\nzzz.example:y", "host,port", `^line 1: the port.*\(also line 3\)`, "[2]"},
		{
			`{"count":4,"results":["socks4://zzz.example:1",` + "\n" +
				`{"host":"zzz.example","port":0},"a.example:1","socks4://zzz.example:2"]}`,
			"", `^line 1, entry 1: the scheme.*\(also entry 4\)\nline 2, entry 2: the port`, "[3]",
		},
	} {
		options := proxylist.Options{Columns: strings.FieldsFunc(c.columns, func(r rune) bool { return r == ',' })}
		_, err := proxylist.Parse([]byte(c.list), options)
		if text := fmt.Sprint(err); !regexp.MustCompile(c.named+`.*\n.*--skip-invalid`).MatchString(text) ||
			strings.Contains(text, "zzz") {
			t.Errorf("%q: got %v, want %s", c.list, err, c.named)
		}

		options.SkipInvalid = true
		entries, err := proxylist.Parse([]byte(c.list), options)
		var kept []int
		for _, e := range entries {
			kept = append(kept, e.Number)
		}

		if fmt.Sprint(kept) != c.kept {
			t.Errorf("%q: kept %v (%v), want %s", c.list, kept, err, c.kept)
		}
	}
}

func TestSkipInvalid_RejectsAnAmbiguousPageOrAnErrorPage(t *testing.T) {
	for page, want := range map[string]string{
		"a.example:1\nb.example:1:c.example:2":                         "ambiguous",
		"a.example:1:u:p:somewhere\nb.example:1:u:p:Germany":           "ambiguous",
		"host:port:pass:user\na.example:1:p:u":                         "ambiguous",
		"host,port,user,pass\na.example,1,u,p\nhost,port,pass,user":    "ambiguous",
		"Bad gateway\nThis server did not respond:\ndb.example:5432\n": "error page",
		"Too many requests, see vendor.example/limits":                 "not a proxy",
		"<html>\na.example:1\n</html>":                                 "HTML",
		`["a.example:1", "b.exa`:                                       "incomplete",
	} {
		p := proxylist.NewParser(proxylist.Options{SkipInvalid: true})
		if _, err := p.Page([]byte("x.example:1\ny.example:1\nz.example:1")); err != nil {
			t.Fatal(err)
		}
		_, err := p.Page([]byte(page))
		if text := fmt.Sprint(err); !strings.Contains(text, want) || strings.Contains(text, "--skip-invalid") {
			t.Errorf("%q: got %v, want %q", page, err, want)
		}
	}
}

func TestURL_IsReadAsTheSameEntry(t *testing.T) {
	for _, login := range [][2]string{{}, {"key", ""}, {"first.last", "1234"}, {"a@b.example", "p:@ #,;|+%41/ü,"}} {
		for _, host := range []string{"a.example", "squid", "2001:db8::1"} {
			want := proxylist.Entry{Scheme: "socks5", Host: host, Port: 1, Username: login[0], Password: login[1]}
			got, err := proxylist.Parse([]byte(want.URL()), proxylist.Options{})
			if diff := cmp.Diff([]proxylist.Entry{want}, got, ignoreNumbers); diff != "" {
				t.Errorf("%s: %v\n%s", want.URL(), err, diff)
			}
		}
	}
}
