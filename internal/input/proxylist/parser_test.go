package proxylist_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/egress-proxies/egress-proxies-operator/internal/input/proxylist"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

// samples returns the content of each sample list by the path of its expected result.
func samples(t testing.TB) map[string][]byte {
	t.Helper()
	paths, _ := filepath.Glob("testdata/[a-z]*.*")
	out := map[string][]byte{}
	for _, path := range paths {
		if !strings.HasSuffix(path, ".want.json") {
			out[strings.TrimSuffix(path, filepath.Ext(path))+".want.json"] = readFile(t, path)
		}
	}

	if len(out) == 0 {
		t.Fatal("no samples")
	}
	return out
}

func readFile(t testing.TB, path string) []byte {
	t.Helper()
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func TestParse_Samples(t *testing.T) {
	for path, data := range samples(t) {
		t.Run(filepath.Base(path), func(t *testing.T) {
			got, err := proxylist.Parse(data, proxylist.Options{})
			var failure struct{ Error string }
			if json.Unmarshal(readFile(t, path), &failure) == nil {
				if got != nil || err == nil || !strings.Contains(err.Error(), failure.Error) {
					t.Fatalf("got %v, %v; want an error with %q", got, err, failure.Error)
				}
				return
			}

			var want []proxylist.Entry
			if err := json.Unmarshal(readFile(t, path), &want); err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(want, got, ignoreNumbers, cmpopts.EquateEmpty()); err != nil || diff != "" {
				t.Fatalf("error %v, difference (-want +got):\n%s", err, diff)
			}

			// The output of a dry run is itself a list.
			again, err := proxylist.Parse(readFile(t, path), proxylist.Options{})
			if diff := cmp.Diff(want, again, ignoreNumbers, cmpopts.EquateEmpty()); err != nil || diff != "" {
				t.Fatalf("parsing the result: error %v, difference (-want +got):\n%s", err, diff)
			}
		})
	}
}

// describe writes entries as "scheme host port user|pass key=value", one to a line.
func describe(entries []proxylist.Entry) string {
	var lines []string
	for _, e := range entries {
		line := fmt.Sprintf("%s %s %d %s|%s", e.Scheme, e.Host, e.Port, e.Username, e.Password)
		for _, key := range slices.Sorted(maps.Keys(e.Attributes)) {
			line += " " + key + "=" + e.Attributes[key]
		}
		lines = append(lines, line)
	}
	return strings.Join(lines, "\n")
}

func TestParse_AcceptsWhatPeopleSave(t *testing.T) {
	const one, bare = "http 192.0.2.1 8080 u|p", "http 192.0.2.1 8080 |"
	for name, c := range map[string]struct{ text, want string }{
		"user first":   {"u:p:192.0.2.1:8080", one},
		"host at user": {"192.0.2.1:8080@u:p", one},
		"IPv6": {
			"[2001:DB8:0::1]:8080:u:p\nu:p@[2001:db8::2]:1",
			"http 2001:db8::1 8080 u|p\nhttp 2001:db8::2 1 u|p",
		},
		"mapped IPv4":             {"[::ffff:192.0.2.1]:8080", bare},
		"trailing dot":            {"Gate.Example.NET.:1", "http gate.example.net 1 |"},
		"key only":                {"key@192.0.2.1:8080", "http 192.0.2.1 8080 key|"},
		"empty credentials":       {"192.0.2.1:8080::", bare},
		"stray percent":           {"http://u:50%off@192.0.2.1:8080", "http 192.0.2.1 8080 u|50%off"},
		"invisible padding":       {"\u00a0\u200b192.0.2.1:8080:u:p\u00a0\n\ufeff192.0.2.1:8080:u:p\x1a", one},
		"Unicode line ends":       {"192.0.2.1:8080:u:p\u2028192.0.2.1:8080\u0085", one + "\n" + bare},
		"quoted lines":            {"Proxy\n\"192.0.2.1:8080:u:p\",\n'192.0.2.1:8080'", one + "\n" + bare},
		"heading gives the shape": {"Login:Password:IP:Port\na.example:1:b.example:2", "http b.example 2 a.example|1"},
		"cells without a header": {
			"192.0.2.1,8080,u,p\n192.0.2.1  8080 u p\nu;p;192.0.2.1;8080\n192.0.2.1:8080|u|p\n192.0.2.1\t8080\t\t",
			one + "\n" + bare,
		},
		"localhost": {
			"socks5://localhost:1080\nLocalhost:8080:u:p", "socks5 localhost 1080 |\nhttp localhost 8080 u|p",
		},
		"localhost in a table": {"host,port\nlocalhost,8080", "http localhost 8080 |"},
		"URL without a dot": {
			"socks5://tor:9050\nhttp://u:p@squid:3128/", "socks5 tor 9050 |\nhttp squid 3128 u|p",
		},
		"a user named localhost": {"localhost:1234:192.0.2.1:8080", "http 192.0.2.1 8080 localhost|1234"},
		"change-IP link": {
			"u:p@192.0.2.1:8080 [https://a.example/ip?k=1]\n192.0.2.1:8080[http://a.example/]",
			one + "\n" + bare,
		},
		"named URL": {"http://u:p@192.0.2.1:8080#Node%201\nhttp://192.0.2.1:8080/#DE", one + "\n" + bare},
		"share links": {
			"socks5://dTpwcA%3D%3D@192.0.2.1:1\nsocks://Og@192.0.2.1:1#a@b\nsocks://dTo_Pz8@192.0.2.1:1",
			"socks5 192.0.2.1 1 u|pp\nsocks5 192.0.2.1 1 |\nsocks5 192.0.2.1 1 u|???",
		},
		"key in a SOCKS URL": {"socks5://abcd1234@192.0.2.1:1", "socks5 192.0.2.1 1 abcd1234|"},

		"qualified login": {"ip,port,Login (HTTP),auth_pwd,user_agent\n192.0.2.1,8080,u,p,x", one},
		"login by protocol": {
			"ip,port,type,http_user,http_pass,socks_user,socks_pass\n192.0.2.1,8080,http,u,p,s,q\n192.0.2.1,1,socks5,u,p,s,q",
			one + "\nsocks5 192.0.2.1 1 s|q",
		},
		"password apart":    {"proxy,password\nu@192.0.2.1:8080,p", one},
		"login and a token": {"ip,port,user,pass,token\n192.0.2.1,8080,u,p,x", one},
		"flags in words": {
			"ip,port,HTTP,HTTPS,SOCKS5\n192.0.2.1,8080,yes,no,yes\n192.0.2.1,8080,no,yes,no\n192.0.2.1,1,,,TRUE",
			bare + "\nsocks5 192.0.2.1 1 |",
		},
		"flags in JSON": {
			`[{"ip":"192.0.2.1","port":1,"socks5":true},{"ip":"192.0.2.1","port":2,"protocols":{"http":false,"socks5":true}}]`,
			"socks5 192.0.2.1 1 |\nsocks5 192.0.2.1 2 |",
		},
		"SOCKS version": {
			"ip,port,version\n192.0.2.1,1,Socks5\n192.0.2.1,8080,4", "socks5 192.0.2.1 1 |\n" + bare,
		},
		"title and empty rows": {
			"Proxy;;;\nAcme, March\n;;;\n IP Address ;PORT; Login;Pass\n;;;\n192.0.2.1; 8080 ;u; \"p\" \n", one,
		},
		"declared delimiter":   {"sep=^\nhost^port\n192.0.2.1^8080", bare},
		"tabs and empty cells": {"Note\tProxy Host\tProxy Port\tUser name\tPassword\n\t192.0.2.1\t8080\t\t", bare},
		"aligned with spaces": {
			"HOST       PORT  USER PASS\n----       ----  ---- ----\n192.0.2.1  8080  u    p", one,
		},
		"Markdown":     {"| ip | port |\n|:--|--|\n| 192.0.2.1 | 8080 |", bare},
		"index column": {"#,Host,Port\n1,192.0.2.1,8080\n#,Host,Port\n", bare},
		"commented header": {
			"# ip,port,country,city\n192.0.2.1,8080,BR,São Paulo", bare + " city=sao-paulo country=br",
		},
		"comment, no header":   {"# host,port\n192.0.2.1:8080:u:p", one},
		"joined exports":       {"host,port\n192.0.2.1,8080\n\ufeffhost,port\n192.0.2.1,8080", bare},
		"line in a cell":       {"Proxy,Country\n192.0.2.1:8080:u:p,NA", one + " country=na"},
		"entry point and exit": {"Assigned IP,IP,Entry point,Port\n198.51.100.1,198.51.100.1,192.0.2.1,8080", bare},
		"spreadsheet numbers": {
			"host;port;user;pass\n192.0.2.1;8080,0;u;=\"007\"\n192.0.2.1;8.080;N/A;N/A",
			"http 192.0.2.1 8080 u|007\n" + bare,
		},
		"quoted padding": {
			"host,port,user,pass,note\n192.0.2.1,8080,u,\" p\",\"two\nlines\"", "http 192.0.2.1 8080 u| p",
		},
		"several protocols": {"host,port,protocol\n192.0.2.1,8080,\"SOCKS5, HTTP(S)\"", bare},
		"type is a product": {"host,port,type\n192.0.2.1,8080,datacenter", bare},
		"UTF-8 city":        {"host;port;Stadt\n192.0.2.1;8080;Köln", bare + " city=koln"},

		"array of lines": {`["192.0.2.1:8080:u:p", "", null]`, one},
		"JSON Lines": {
			"{\"ip\":\"192.0.2.1\",\"port\":\"8080\"}\n\n\u00a0{\"URL\":\"http://u:p@192.0.2.1:8080\"}\n",
			bare + "\n" + one,
		},
		"fenced JSON":  {"```json\n// from the vendor\n[\"192.0.2.1:8080\"]\n```", bare},
		"fenced table": {"```csv\nhost,port\n192.0.2.1,8080\n```", bare},
		"keyed by ID": {
			`{"errors":[],"notes":["hello"],"list":{"7":{"host":"192.0.2.1","ip":"2001:db8::1","port":8080,"user":"u","pass":"p"}}}`,
			one,
		},
		"nested fields": {
			`{"data":{"items":[{"ip":"192.0.2.1","ports":{"socks5":1080,"http":8080},"authInfo":{"login":"u","password":1e5},"country":{"code":"DE"}}]}}`,
			"http 192.0.2.1 8080 u|1e5 country=de",
		},
		"only SOCKS port": {
			`[{"ip":"192.0.2.1","port_socks":1080},{"ip":"192.0.2.1","port":1,"protocols":["socks5"]}]`,
			"socks5 192.0.2.1 1080 |\nsocks5 192.0.2.1 1 |",
		},
	} {
		t.Run(name, func(t *testing.T) {
			got, err := proxylist.Parse([]byte(c.text), proxylist.Options{})
			if err != nil || describe(got) != c.want {
				t.Errorf("got %q, %v; want %q", describe(got), err, c.want)
			}
		})
	}
}

func TestParse_OptionsSupplyWhatTheListOmits(t *testing.T) {
	for _, c := range []struct {
		options    proxylist.Options
		text, want string
	}{
		{proxylist.Options{Format: proxylist.HostFirst}, "a.example:1:b.example:2", "http a.example 1 b.example|2"},
		{proxylist.Options{Format: proxylist.UserFirst}, `["a.example:1:b.example:2"]`, "http b.example 2 a.example|1"},
		{proxylist.Options{Format: proxylist.UserAtHost}, "a.example:1@b.example:2", "http b.example 2 a.example|1"},
		{proxylist.Options{Format: proxylist.HostAtUser}, "a.example:1@b.example:2", "http a.example 1 b.example|2"},
		{proxylist.Options{Format: proxylist.HostFirst}, "a.example:1:u:two words", "http a.example 1 u|two words"},
		{proxylist.Options{Format: proxylist.HostPort}, "squid:3128", "http squid 3128 |"},
		{proxylist.Options{Format: proxylist.CSV}, "Proxy,,\nhost,port\nsquid,3128", "http squid 3128 |"},
		{
			proxylist.Options{Scheme: "socks5"},
			"a.example:1\nhttp://a.example:1",
			"socks5 a.example 1 |\nhttp a.example 1 |",
		},
		{proxylist.Options{Scheme: "socks5"}, "ip,HTTP port,Port (SOCKS5)\na.example,1,2", "socks5 a.example 2 |"},
		{
			proxylist.Options{Scheme: "socks5"},
			"ip,port,http,socks5\na.example,1,1,1\na.example,2,1,0",
			"socks5 a.example 1 |\nhttp a.example 2 |",
		},
		{proxylist.Options{Scheme: "http"}, "ip,port,protocol\na.example,1,HTTPS", "http a.example 1 |"},
		{
			proxylist.Options{Username: "u", Password: "p"},
			"a.example:1\na.example:1:u:p\nkey@a.example:1",
			"http a.example 1 u|p\nhttp a.example 1 key|",
		},
	} {
		if got, err := proxylist.Parse([]byte(c.text), c.options); err != nil || describe(got) != c.want {
			t.Errorf("%q with %+v: got %q, %v; want %q", c.text, c.options, describe(got), err, c.want)
		}
	}
}

func TestParse_RejectsWithoutQuotingTheInput(t *testing.T) {
	const good = "192.0.2.1:8080\n"
	for _, c := range []struct{ text, want string }{
		{"", "no proxies"},
		{"# zzz\n", "no proxies"},
		{"host,port\n", "no proxies"},
		{"[]", "no proxies"},
		{"\n<!DOCTYPE html><p>zzz", "HTML"},
		{"PK\x03\x04zzz", "save the list as CSV"},
		{"zzz zzz\x00 zzz zzz zzz", "not a text file"},
		{"\xff\xfez\x00z", "incomplete"},
		{"z\x00z\x00z\x00", "UTF-16 without a byte order mark"},
		{"\xff\xfe\x00\x00z\x00\x00\x00", "UTF-32"},
		{good + "192.0.2.1:8080:u:zzz\xa0", "line 2: the text is not UTF-8"},
		// This is Łódź in Windows-1250, which Windows-1252 would read as £ódŸ.
		{"host;port;city\r\n192.0.2.1;8080;\xa3\xf3d\x9f\r\n", "line 2: the text is not UTF-8"},
		{"<p>zzz\xfc", "HTML"},
		{"SOCKS5 proxies\n" + good, "line 1: not a proxy"},
		{"Invalid token zzz", "line 1: not a proxy"},
		{
			good + "\r\r\nzzz.example:1:zzz.example:2",
			"line 4: ambiguous: it can be read in two ways; pass --format host:port:user:pass or --format user:pass:host:port",
		},
		{"zzz.zzz:1234@192.0.2.1:8080", "line 1: ambiguous"},
		{"host:port:pass:user\n192.0.2.1:8080:zzz:u", "line 1"},
		{good + "192.0.2.1:65536:u:zzz", "line 2: the port is not"},
		{good + "http://u:zzz@a.example:0/", "line 2: the port is not"},
		{good + "192.0.2.256:1:u:zzz", "line 2"},
		{good + "192.0.2.01:1:u:zzz", "line 2"},
		{good + "2001:db8::1:8080", "line 2"},
		{good + "192.0.2.1:8080:zzz", "line 2"},
		{good + "http://u:zzz@a.example", "line 2"},
		{good + "socks4://u:zzz@a.example:1", "line 2: the scheme"},
		{"HTTP_PROXY=http://u:zzz@a.example:1", "line 1"},
		{"1. u:zzz@a.example:1", "line 1"},
		{"192.0.2.1:1:u:zzz 192.0.2.2:1:u:zzz", "several proxies"},
		{"192.0.2.1:1:u:zzz192.0.2.2:1:u:zzz", "several proxies"},
		{"192.0.2.1:1:u:zzz # germany", "a comment or a comma"},
		{"192.0.2.1:1:u:zzz\t// germany", "a comment or a comma"},
		{"192.0.2.1:1 # zzz", "a comment or a comma"},
		{good + "192.0.2.1:1:u:zzz DE", "line 2: a blank follows the password"},
		{"http://192.0.2.1:1@u:zzz\u00a0DE Berlin", "line 1: a blank follows the password"},
		{`["192.0.2.1:1:u:zzz DE"]`, "entry 1: a blank follows the password"},
		{"192.0.2.1:1:u:zzz,", "a comment or a comma"},
		{"u:zzz@192.0.2.1:1,u:zzz@192.0.2.2:1", "several proxies"},
		{"192.0.2.1:1:u:zzz\tDE", "tab"},
		{"192.0.2.1:1::zzz", "no user name"},
		{"http://zzz%3A:p@192.0.2.1:1", "colon"},
		{"http://u:zzz%0A@192.0.2.1:1", "control character"},
		{"192.0.2.1:1:u:zzz\xe4", "save the list as UTF-8"},
		{"192.0.2.1:1:zzz:********", "masked"},
		{"socks5://192.0.2.1:1:u:" + strings.Repeat("z", 256), "longer than 255"},
		{strings.Repeat("z", 9000), "line 1: longer"},
		{"192.0.2.1:99999\nhost,port\n192.0.2.1,1", "line 1"},
		{"host,port,note\n192.0.2.1,1,\"a\nb\"\n192.0.2.1,zzz,", "line 4: the port"},
		{"host,port,user,pass\n192.0.2.1,1,u,zzz,zzz", "line 2: the row has more cells"},
		{"host,port,user,pass\n192.0.2.1,1,zzz", "line 2: the row ends"},
		{"host,port,user,pass\n192.0.2.1,1,u,\"zzz", "line 2: a quote"},
		{"host,port,user,zzz\n192.0.2.1,1,u,zzz", "line 1: the header"},
		{"host,user,pass\n192.0.2.1,u,zzz", "line 2: there is no port"},
		{"host,port,port\n192.0.2.1,1,2", "same name"},
		{"host,port\n192.0.2.1:1,2", "different ports"},
		{"host,port,type\n192.0.2.1,1,SOCKS 4", "the scheme"},
		{"host,port,socks4,socks5\n192.0.2.1,1,1,0", "line 2: the scheme"},
		{`[{"ip":"192.0.2.1","port":1},{"ip":"192.0.2.1","pass":"zzz`, "incomplete"},
		{"[\n\"192.0.2.1:1\",\nzzz]", "line 3: not valid JSON"},
		{"[\"zzz\",\n\"192.0.2.1:1\"]", "line 1, entry 1"},
		{
			"[{\"ip\":\"192.0.2.1\",\"port\":1},\n{\"ip\":\"192.0.2.1\",\"pass\":\"zzz\"}]",
			"line 2, entry 2: there is no port",
		},
		{`["zzz.example:1:zzz.example:2"]`, "ambiguous"},
		{`{"total":2,"data":["192.0.2.1:1"]}`, "partial"},
		{`{"data":["192.0.2.1:1"],"meta":{"next_cursor":"zzz"}}`, "partial"},
		{`{"data":["192.0.2.1:1"],"page":1,"total_pages":2}`, "partial"},
		{`{"data":["192.0.2.1:1"],"links":{"next":"/zzz"}}`, "next page"},
	} {
		got, err := proxylist.Parse([]byte(c.text), proxylist.Options{})
		if got != nil || err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "zzz") {
			t.Errorf("%.80q: got %q, %v; want an error with %q", c.text, describe(got), err, c.want)
		}
	}
}

// Each line has a field that is not part of the login. With the format that the error names, it is
// read as it is written.
func TestParse_DoesNotTakeOtherFieldsForCredentials(t *testing.T) {
	for text, literal := range map[string]string{
		"192.0.2.1:1,FR,Paris":                          "FR|Paris",
		"192.0.2.1,1,de,berlin":                         "de|berlin",
		"192.0.2.1;1;Germany;zzz9":                      "Germany|zzz9",
		"192.0.2.1\t1\tNetherlands\tzzz":                "Netherlands|zzz",
		"192.0.2.1:1,Deutschland,Köln":                  "Deutschland|Köln",
		"192.0.2.1:1 | zzz | 120ms":                     "zzz|120ms",
		"192.0.2.1:1 socks5 zzz":                        "socks5|zzz",
		"192.0.2.1:1 zzz elite":                         "zzz|elite",
		"192.0.2.1:1 [DE] zzz":                          "[DE]|zzz",
		"192.0.2.1:1 - zzz":                             "-|zzz",
		"192.0.2.1:1 🇩🇪 zzz":                            "🇩🇪|zzz",
		"192.0.2.1,1,350,99.5":                          "350|99.5",
		"192.0.2.1,1,zzz,2027-01-31":                    "zzz|2027-01-31",
		"DEU,zzz,192.0.2.1,1":                           "DEU|zzz",
		"192.0.2.1:1:DE:Berlin":                         "DE|Berlin",
		"192.0.2.1:1:http:US":                           "http|US",
		"192.0.2.1:1:u:zzz:DE:Berlin":                   "u|zzz:DE:Berlin",
		"192.0.2.1:1:u:zzz42:de":                        "u|zzz42:de",
		"192.0.2.1:1:u:zzz:Germany":                     "u|zzz:Germany",
		"192.0.2.1:1:u:zzz:socks5":                      "u|zzz:socks5",
		"192.0.2.1:1:u:zzz:198.51.100.1":                "u|zzz:198.51.100.1",
		"192.0.2.1:1:u:zzz,DE":                          "u|zzz,DE",
		"192.0.2.1:1@u:zzz|US":                          "u|zzz|US",
		"u:zzz:DE:192.0.2.1:1":                          "u|zzz:DE",
		"192.0.2.1:1:u:zzz:https://a.example/ip":        "u|zzz:https://a.example/ip",
		"192.0.2.1:1:u:zzz[https://a.example/ip]{shop}": "u|zzz[https://a.example/ip]{shop}",
		`["192.0.2.1:1:u:zzz{shop}"]`:                   "u|zzz{shop}",
		"proxy,note\n192.0.2.1:1:u:zzz:DE,x":            "u|zzz:DE",
		"http://dTp6eno=@192.0.2.1:1":                   "dTp6eno=|",

		"host,port,account,secret\n192.0.2.1,1,u,zzz":                 "|",
		"proxy,API key\n192.0.2.1:1,zzz":                              "|",
		`[{"ip":"192.0.2.1","port":1,"user":"u","zonePass":"zzz"}]`:   "u|",
		`[{"ip":"192.0.2.1","port":1,"access":{"u":"u","pw":"zzz"}}]`: "|",
	} {
		got, err := proxylist.Parse([]byte(text), proxylist.Options{})
		option := regexp.MustCompile(`line \d.*pass --format (\S+)`).FindStringSubmatch(fmt.Sprint(err))
		if option == nil || strings.Contains(err.Error(), "zzz") {
			t.Errorf("%q: got %q, %v; want an error that names a format", text, describe(got), err)
			continue
		}

		got, err = proxylist.Parse([]byte(text), proxylist.Options{Format: proxylist.Format(option[1])})
		if want := "http 192.0.2.1 1 " + literal; err != nil || describe(got) != want {
			t.Errorf("%q with --format %s: got %q, %v; want %q", text, option[1], describe(got), err, want)
		}
	}
}

func TestParse_KeepsLoginsThatResembleOtherFields(t *testing.T) {
	for _, login := range []string{
		"u:pa:ss", "u:ab:cd", "u:secret:123", "u:this:is:my:key", "u:wifi;de;;berlin;",
		"u:reed[42]", "u:re{e}d", "u:{0f8fad5b-d9cb}", "u:DE",
		"me:secret", "jordan:secret", "Jordan:s3cret", "US:s3cret", "Alice:Wonderland", "anonymous:guest", "1234:5678",
	} {
		got, err := proxylist.Parse([]byte("192.0.2.1:1:"+login), proxylist.Options{})
		if want := "http 192.0.2.1 1 " + strings.Replace(login, ":", "|", 1); err != nil || describe(got) != want {
			t.Errorf("got %q, %v; want %q", describe(got), err, want)
		}
	}
}

func TestParse_ColumnsNameTheFields(t *testing.T) {
	for _, c := range []struct{ columns, text, want string }{
		{"proxy,country,city", "socks5://192.0.2.1:1,DE,Berlin", "socks5 192.0.2.1 1 | city=berlin country=de"},
		{"proxy,-,-", "# today\n192.0.2.1:1 NL-N\n192.0.2.1:2 US-H-S +", "http 192.0.2.1 1 |\nhttp 192.0.2.1 2 |"},
		{"host,port,user,pass,country", "192.0.2.1:1:u:a,b:DE", "http 192.0.2.1 1 u|a,b country=de"},
		{"proxy,country", "192.0.2.1:1:u:p DE", "http 192.0.2.1 1 u|p country=de"},
		{"host,port,user,pass", "host;port;account;secret\n192.0.2.1;1;u;p", "http 192.0.2.1 1 u|p"},
		{"host,port,user,-", "host,port,user,note\n192.0.2.1,1,key,x", "http 192.0.2.1 1 key|"},
		{"user,pass,host,port", "Kunde,Geheimwort,Rechner,Anschluss\nu,p,192.0.2.1,1", "http 192.0.2.1 1 u|p"},

		{"host,port,-", "192.0.2.1,99999,x\n192.0.2.1,1,x", "line 1: the port"},
		{"host,port,-", "squid,3128,x\n192.0.2.1,1,x", "line 1: the host"},
		{"host,port,user,pass,country", "192.0.2.1:1:u:p:DE\n192.0.2.1:1:u:p:q:DE", "line 2: the row has more cells"},
		{"host,port", "host,port,note\n192.0.2.1,1,x", "line 1: the header has 3 columns"},
		{"host,port", `["192.0.2.1:1"]`, "this is JSON"},
	} {
		got, err := proxylist.Parse([]byte(c.text), proxylist.Options{Columns: strings.Split(c.columns, ",")})
		if err == nil && describe(got) != c.want || err != nil && !strings.HasPrefix(err.Error(), c.want) {
			t.Errorf("%q with --columns %s: got %q, %v; want %q", c.text, c.columns, describe(got), err, c.want)
		}
	}
}

func TestParser_JoinsPages(t *testing.T) {
	p := proxylist.NewParser(proxylist.Options{})
	for _, c := range []struct{ page, next string }{
		{`{"count":3,"next":"?page=2","results":["a.example:1","a.example:2"]}`, "?page=2"},
		{`{"count":3,"next":"?page=3","results":["a.example:1"]}`, "?page=3"},
		{`{"count":3,"next":null,"results":[]}`, ""},
	} {
		if next, err := p.Page([]byte(c.page)); err != nil || next != c.next {
			t.Fatalf("got %q, %v; want %q", next, err, c.next)
		}
	}

	if got, err := p.Entries(); err != nil || len(got) != 2 {
		t.Errorf("got %q, %v; want two entries", describe(got), err)
	}
	if _, err := p.Page([]byte(`{"error":"slow down","data":[]}`)); err == nil {
		t.Error("an error message was accepted as a later page")
	}
}

func TestParse_RefusesListsPastTheLimits(t *testing.T) {
	tier.Standard(t)
	full := strings.Repeat("a.example:1\n", proxylist.MaxEntries)
	if _, err := proxylist.Parse([]byte(full), proxylist.Options{}); err != nil {
		t.Errorf("a list at the limit: %v", err)
	}

	for want, data := range map[string][]byte{
		"100000 entries": []byte(full + "a.example:2\nnot read"),
		"64 MiB":         make([]byte, proxylist.MaxBytes+1),
	} {
		if _, err := proxylist.Parse(data, proxylist.Options{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}
