package importer_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/egress-proxies/egress-proxies-operator/internal/input/importer"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/proxylist"
)

// serve returns a URL with a token in each place that can hold one.
func serve(t *testing.T, handler http.HandlerFunc) string {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return "http://zzzuser:zzzpass@" + server.Listener.Addr().String() + "/zzzpath?token=zzz"
}

// raw writes response to the connection and closes it.
func raw(response string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		conn, _, _ := http.NewResponseController(w).Hijack()
		io.WriteString(conn, response)
		conn.Close()
	}
}

func TestDryRun_PrintsSamplesAsExpectedWithoutACluster(t *testing.T) {
	for _, name := range []string{"at-sign.txt", "urls.txt", "spreadsheet.csv", "results-envelope.json"} {
		path := filepath.Join("..", "proxylist", "testdata", name)
		want, err := os.ReadFile(strings.TrimSuffix(path, filepath.Ext(path)) + ".want.json")
		must(t, err)
		r := offline(t, "json", "", path, "--source=acme", "--dry-run", "--show-secrets")
		must(t, r.err)
		var got, expected any
		must(t, errors.Join(json.Unmarshal([]byte(r.stdout), &got), json.Unmarshal(want, &expected)))
		if diff := cmp.Diff(expected, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

func TestDryRun_HidesPasswordsAndAPIKeys(t *testing.T) {
	for _, output := range []string{"json", "yaml"} {
		r := offline(t, output, all, "-", "--dry-run")
		if r.err != nil || !strings.Contains(r.stdout, "c.example") ||
			strings.Contains(r.stdout, "zzz") || strings.Contains(r.stdout, "password") {
			t.Errorf("%s: %+v", output, r)
		}
	}
}

func TestImport_SaysWhatASelectorOrALoginWouldMiss(t *testing.T) {
	for _, c := range []struct{ list, flag, stdout, stderr string }{
		{
			"host,port,country\na.example,1,NL\na.example,2,Germany", "",
			`"germany"`, "country=de will not match germany",
		},
		{
			"host,port,country\na.example,1,United Kingdom", "", `"united-kingdom"`,
			"country=gb will not match united-kingdom",
		},
		{"host,port,country\na.example,1,Deutschland", "", `"deutschland"`, "will not match deutschland"},
		{"host,port,country\na.example,1,Germany", "--attr=country=de", `"de"`, ""},
		{"host,port,Kunde,Geheimwort\na.example,1,u,zzz", "", `"username": ""`, "these columns were not read: 3, 4"},
		{"host,port,Kunde,Geheimwort\na.example,1,u,zzz", "--columns=host,port,user,pass", `"username": "u"`, ""},
		{"host,port,user,pass,note\na.example,1,u,zzz,x", "", `"username": "u"`, ""},
	} {
		r := offline(t, "json", c.list, strings.Fields("- --dry-run "+c.flag)...)
		if r.err != nil || !strings.Contains(r.stdout, c.stdout) ||
			!strings.Contains(r.stderr, c.stderr) || c.stderr == "" && r.stderr != "" {
			t.Errorf("%q %s: got %+v, want %q and the notice %q", c.list, c.flag, r, c.stdout, c.stderr)
		}
	}
}

func TestImport_SaysThatItDropsChangeIPLinks(t *testing.T) {
	const link = "https://a.example/ip?key=zzz"
	for list, notices := range map[string]int{
		"a.example:1:u:p[" + link + "]\na.example:2:u:p [" + link + "]":       1,
		`["a.example:1[` + link + `]"]`:                                       1,
		"host,port,user,pass,Change IP URL\na.example,1,u,p," + link:          1,
		`[{"host": "a.example", "port": 1, "rotation_link": "` + link + `"}]`: 1,
		"host,port,user,pass,docs\na.example,1,u,p," + link:                   0,
		"changeip.example:1\n[2001:db8::1]:1":                                 0,
	} {
		r := offline(t, "json", list, "-", "--dry-run")
		if r.err != nil || strings.Count(r.stderr, "change-IP links") != notices ||
			strings.Contains(r.stdout+r.stderr, "zzz") {
			t.Errorf("%q: got %+v, want %d notices", list, r, notices)
		}
	}
}

func TestImport_PointsToCreateVendorForOneEndpointWithManyExits(t *testing.T) {
	for _, c := range []struct {
		line   string
		count  int
		notice string
	}{
		{
			"gate.example:7777:customer-zzz-cc-DE-sessid-a%d-sesstime-10:zzz", 3,
			"3 entries are one endpoint with different session IDs",
		},
		{"gate.example:7777:u:zzz_country-de_session-a%d_lifetime-10m", 3, "session IDs"},
		{"gate.example:7777:groups-DC,session-job_%d:zzz", 3, "session IDs"},
		{"gate.example:7777:u__cr.de;sessid.%d:zzz", 3, "session IDs"},
		{"gate.example:7777:u-res-nl-sid-%d:zzz", 3, "session IDs"},
		{"gate.example:7777:u-us-%d:zzz", 3, "session IDs"},
		{"gate.example:1000%d:u:zzz", 10, "epx create vendor with --ports"},
		{"gate.example:1000%d:u:zzz", 9, ""},
		{"gate.example:7777:u-session-%d:zzz", 2, ""},
		{"gate.example:7777:u-ip-198.51.100.%d:zzz", 10, ""},
		{"gate.example:7777:user%d:zzz", 10, ""},
		{"192.0.2.%d:7777:u-session-%[1]d:zzz", 10, ""},
	} {
		var list strings.Builder
		for i := range c.count {
			fmt.Fprintf(&list, c.line+"\n", i)
		}

		r := offline(t, "json", list.String(), "-", "--dry-run")
		if r.err != nil || strings.Count(r.stdout, `"host"`) != c.count {
			t.Errorf("%s: got %+v, want %d entries", c.line, r, c.count)
		}
		if !strings.Contains(r.stderr, c.notice) ||
			(c.notice == "") != (r.stderr == "") || strings.Contains(r.stderr, "zzz") {
			t.Errorf("%d times %s: got the notice %q, want %q", c.count, c.line, r.stderr, c.notice)
		}
	}
}

func TestCredentials_ComeFromTheFileOrTheEnvironment(t *testing.T) {
	file := filepath.Join(t.TempDir(), "credentials")
	must(t, os.WriteFile(file, []byte("\ufeffu:from:file\r\n"), 0o600))
	t.Setenv("EGRESS_LIST_CREDENTIALS", "u:from:env")
	for want, flag := range map[string]string{
		"from:env": "--credentials-file=", "from:file": "--credentials-file=" + file,
	} {
		if r := offline(t, "yaml", open, "-", "--dry-run", "--show-secrets",
			flag); !strings.Contains(r.stdout, "password: "+want+"\n") {
			t.Errorf("got %+v, want the password %s", r, want)
		}
	}

	t.Setenv("EGRESS_LIST_CREDENTIALS", "zzz")
	offline(t, "json", open, "-", "--dry-run").wantFailure(t, 2, "EGRESS_LIST_CREDENTIALS")
}

func TestCommand_RejectsWrongFlagsAndInput(t *testing.T) {
	for _, flag := range []string{
		"--source=", "--source=Acme", "--source=" + strings.Repeat("a", 41),
		"--format=xml", "--scheme=socks4", "--show-secrets",
		"--attr=country", "--attr=a=b,c=d", "--attr=source=x", "--max-concurrent-leases=-1", "--probe-interval=0s",
		"--probe-url=https://u:zzz@ip.example/", "--observe-exit", "--credentials-file=u:zzz",
		"--columns=host,zzz", "--columns=port,user",
	} {
		name, _, _ := strings.Cut(flag, "=")
		offline(t, "", all, "-", "--source=acme", flag).wantFailure(t, 2, name)
	}

	var many []string
	for i := range 32 {
		many = append(many, fmt.Sprintf("--attr=k%d=v", i))
	}

	large := filepath.Join(t.TempDir(), "large")
	must(t, errors.Join(os.WriteFile(large, nil, 0o600), os.Truncate(large, proxylist.MaxBytes+1)))
	t.Setenv("EGRESS_LIST_URL", "")
	for _, c := range []struct {
		args []string
		code int
		want string
	}{
		{nil, 2, "EGRESS_LIST_URL"},
		{append(many, "-"), 2, "32 attributes"},
		{[]string{large}, 2, "64 MiB"},
		{[]string{"missing.txt"}, 1, "missing.txt"},
		{[]string{"vendor.example/zzz"}, 1, "https://"},
		{[]string{"ftp://vendor.example/zzz"}, 2, "https://"},
		{[]string{"https://u:zzz%@vendor.example/"}, 2, "percent-encoded"},
	} {
		offline(t, "", all, append(c.args, "--source=acme")...).wantFailure(t, c.code, c.want)
	}
	offline(t, "", a+"zzz.example:1:zzz.example:2", "-", "--source=acme").wantFailure(t, 2, "line 2")
}

func TestCommand_StopsWaitingForInputWhenInterrupted(t *testing.T) {
	stdin, writer := io.Pipe()
	defer writer.Close()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := execute(ctx, importer.Env{Output: "json"}, stdin, "-", "--dry-run").err; !errors.Is(err,
		context.Canceled) {
		t.Errorf("got %v", err)
	}
}

func TestDownload_FollowsPagesWithItsCredentials(t *testing.T) {
	for header, want := range map[string]string{"": "Basic enp6dXNlcjp6enpwYXNz", "Token zzz": "Token zzz"} {
		t.Setenv("EGRESS_LIST_AUTHORIZATION", header)
		address := serve(t, func(w http.ResponseWriter, r *http.Request) {
			if got := r.Header.Get("Authorization"); got != want {
				t.Errorf("got Authorization %q, want %q", got, want)
			}

			switch r.URL.Query().Get("page") {
			case "":
				fmt.Fprintf(w, `{"count":3,"next":"http://%s/?page=2","results":["a.example:1"]}`, r.Host)
			case "2":
				w.Header().Set("Link", `<?page=1>; rel="prev", <?page=3>; rel="next"`)
				fmt.Fprint(w, `["a.example:2"]`)
			default:
				fmt.Fprint(w, `["a.example:3"]`)
			}
		})

		if r := offline(t, "json", "", address, "--dry-run"); r.err != nil ||
			strings.Count(r.stdout, "a.example") != 3 {
			t.Errorf("got %+v", r)
		}
	}
}

func TestDownload_RedirectToAnotherOriginCarriesNoToken(t *testing.T) {
	t.Setenv("EGRESS_LIST_AUTHORIZATION", "Token zzz")
	storage := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "" || r.Referer() != "" {
			t.Errorf("header: %v", r.Header)
		}
		fmt.Fprint(w, open)
	}))
	defer storage.Close()
	must(t, offline(t, "json", "",
		serve(t, http.RedirectHandler(storage.URL, http.StatusFound).ServeHTTP), "--dry-run").err)
}

func TestDownload_SaysWhatToDoWithTheURLOfAProxy(t *testing.T) {
	const advice = "if this is a proxy"
	list := serve(t, raw("HTTP/1.1 407 Proxy Authentication Required\r\n\r\n"))
	proxy, _, _ := strings.Cut(list, "/zzzpath")
	offline(t, "", "", proxy, "--source=acme").wantFailure(t, 1, advice)
	offline(t, "", "", strings.Replace(proxy, "http", "socks5", 1), "--source=acme").wantFailure(t, 2, advice)
	if err := offline(t, "", "", list, "--source=acme").err; err == nil || strings.Contains(err.Error(), advice) {
		t.Errorf("a URL with a path is no proxy, but the error is %v", err)
	}
}

func TestDownload_FailsBeforeTheClusterAndHidesTheURL(t *testing.T) {
	const ok = "HTTP/1.1 200 OK\r\nConnection: close\r\n"
	elsewhere := serve(t, func(http.ResponseWriter, *http.Request) {
		t.Error("a page on another origin was requested")
	})
	for _, c := range []struct {
		handler http.HandlerFunc
		code    int
		want    string
	}{
		{raw("HTTP/1.1 403 zzz\r\n\r\nzzz"), 1, "403 Forbidden"},
		{raw("HTTP/1.1 206 Partial Content\r\n\r\n" + all), 1, "206"},
		{raw(all), 1, "valid HTTP"},
		{raw("HTTP/1.1 302 Found\r\nLocation: /zzz%\r\n\r\n"), 1, "valid HTTP"},
		{raw("HTTP/1.1 302 Found\r\nConnection: close\r\nLocation: /zzz\r\n\r\n"), 1, "redirects"},
		{raw(ok + "Content-Length: 999\r\n\r\n" + all), 1, "incomplete"},
		{raw(ok + "\r\na.example:1:u:zzz"), 1, "may be incomplete"},
		{raw(ok + "Content-Length: 999999999\r\n\r\n"), 2, "64 MiB"},
		{raw(ok + "\r\n"), 2, "no proxies"},
		{raw(ok + "\r\n<html>zzz</html>\n"), 2, "HTML"},
		{raw(ok + "\r\n" + `{"next":"` + elsewhere + `","results":["a.example:1"]}`), 2, "partial"},
		{raw(ok + "\r\n" + `{"next":"/zzz","results":["a.example:1"]}`), 2, "repeat"},
		{func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/zzz2" {
				w.Header().Set("Retry-After", "3600")
				w.WriteHeader(http.StatusTooManyRequests)
			}
			fmt.Fprint(w, `{"next":"/zzz2","results":["a.example:1"]}`)
		}, 1, "page 2: the server responded with 429"},
	} {
		offline(t, "", "", serve(t, c.handler), "--source=acme", "--prune").wantFailure(t, c.code, c.want)
	}

	untrusted := httptest.NewTLSServer(http.NotFoundHandler())
	defer untrusted.Close()
	offline(t, "", "", untrusted.URL+"/zzz", "--source=acme").wantFailure(t, 1, "certificate")
}
