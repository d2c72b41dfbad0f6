package cli

import (
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"testing"

	kube "sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
)

func TestCreateVendor_LimitsAllPrincipalsOrWarns(t *testing.T) {
	const create = "create vendor acme --endpoint 127.0.0.1:7777 --no-auth --no-wait --price-per-gb 4"
	const warning = "the budget acme covers only the traffic of nobody, and no budget limits all traffic of acme; remove spec.principals"
	runSteps(t, fakeCluster(t), []step{
		{create + " --budget 20/day", 0, `Created the vendor acme`},
		{"create budget acme --limit 10/day --principal nobody --no-wait", 0, `Updated`},
		{create, 0, warning},
		{create + " --budget 20/day", 0, warning}, // It repeats the first --budget, so the lowered Budget stays.
		{create + " --budget 0.2/day", 0, `budget acme: spec.principals.*\nWithout \{id\}.*\nUpdated the vendor`},
		{"get budgets", 0, `0.2/day .* source=acme +-\n`},
	})
}

func createAcme(flags ...string) []string {
	return append([]string{"create", "vendor", "acme", "--endpoint", "127.0.0.1:7777"}, flags...)
}

func TestCreateVendor_FlagsOverrideThePreset(t *testing.T) {
	for _, c := range []struct {
		flags    []string
		rotating string
	}{
		{nil, `{}`},
		{[]string{"--ports", "10000-19999", "--max-age", "30m"}, `{ports: {from: 10000, to: 19999}, maxAge: 30m}`},
		{
			[]string{
				"--password-template", "{password}[_{country}]_s-{id}", "--choice",
				"country=de,us", "--choice", "country=fr", "--id-length", "6", "--id-letters",
			},
			`{password: "{password}[_{country}]_s-{id}", choices: {country: [de, us, fr]}, id: {length: 6, alphabet: Alphanumeric}}`,
		},
		{
			[]string{
				"--exhausted", "407 X-Error: traffic limit", "--no-exit", "502",
				"--site-prohibited", "403 Proxy error: blocked",
			},
			`{errors: [{meaning: Exhausted, match: {status: [407], header: {name: X-Error, contains: traffic limit}}},
			  {meaning: NoExit, match: {status: [502]}}, {meaning: SiteProhibited, match: {status: [403], reasonContains: "Proxy error: blocked"}}]}`,
		},
		{
			[]string{"--preset", "soax", "--max-age", "1h", "--choice", "country=de"},
			`{username: "{username}[-country-{country}]-sessionid-{id}-sessionlength-3600", maxAge: 1h, choices: {country: [de]}}`,
		},
		{
			[]string{
				"--preset", "iproyal", "--password-template",
				"{password}_session-{id}", "--exhausted", "503 Spent",
			},
			`{password: "{password}_session-{id}", id: {length: 8},
			  errors: [{meaning: Exhausted, match: {status: [503], reasonContains: Spent}}, {meaning: NoExit, match: {status: [503, 504]}}]}`,
		},
	} {
		var want v1alpha1.Rotating
		if err := yaml.UnmarshalStrict([]byte(c.rotating), &want); err != nil {
			t.Fatal(err)
		}

		code, stdout, stderr := offline(t, "", createAcme(append(c.flags, "--dry-run")...)...)
		var got v1alpha1.Proxy
		if err := yaml.UnmarshalStrict([]byte(stdout), &got); code != 0 || err != nil {
			t.Fatalf("%q: exit code %d, %v: %s", c.flags, code, err, stderr)
		}
		if !reflect.DeepEqual(got.Spec.Rotating, &want) || got.Spec.Attributes["source"] != "acme" {
			t.Errorf("%q: got\n%s\nwant source=acme and %s", c.flags, stdout, c.rotating)
		}
	}
}

func TestCreateVendor_TakesTheVendorsURL(t *testing.T) {
	const url = "socks5h://customer-joe:zzz%40@127.0.0.1:7777/"
	t.Setenv("EGRESS_LIST_PROXY", url)
	for endpoint, warns := range map[string]bool{url: true, "env": false} {
		args := createAcme("--endpoint", endpoint, "--preset", "oxylabs", "--dry-run")
		code, stdout, stderr := offline(t, "", args...)
		if code != 0 || strings.Contains(stdout+stderr, "zzz") || strings.Contains(stderr, "ps shows") != warns {
			t.Errorf("%s: exit code %d and %q, want no password, and a warning only for the URL",
				endpoint, code, stdout+stderr)
		}

		_, stdout, _ = offline(t, "", append(args, "--show-secrets")...)
		for _, want := range []string{
			"scheme: socks5\n", "host: 127.0.0.1\n", "port: 7777\n", "username: joe\n", "password: zzz@\n",
		} {
			if !strings.Contains(stdout, want) {
				t.Errorf("%s: %q is missing from\n%s", endpoint, want, stdout)
			}
		}
	}
}

func TestCreateVendor_BadInputNamesTheFlagAndNoSecret(t *testing.T) {
	fromStdin := createAcme("--preset", "oxylabs", "--credentials-file", "-")
	for _, c := range []struct {
		args        []string
		stdin, want string
	}{
		{args: []string{"create", "vendor", "acme", "--preset", "oxylabs"}, want: "--preset needs --endpoint"},
		{args: []string{"create", "vendor", "Acme", "--endpoint", "127.0.0.1:7777"}, want: "NAME must be"},
		{args: createAcme("--endpoint", "http://u:zzz@127.0.0.1"), want: "--endpoint: it must be HOST:PORT"},
		{
			args: createAcme("--endpoint", "http://u:zzz@127.0.0.1:7777", "--no-auth"),
			want: "--no-auth cannot be combined",
		},
		{
			args: createAcme("--endpoint", "http://u:zzz@127.0.0.1:7777", "--credentials-file", "-"),
			want: "--credentials-file cannot be combined",
		},
		{
			args: createAcme("--endpoint", "http://u-sessid-1:zzz@127.0.0.1:7777", "--preset", "oxylabs"),
			want: "--endpoint: the credentials have the parameter",
		},
		{args: createAcme("--endpoint", "127.0.0.1"), want: "--endpoint: it must be HOST:PORT"},
		{args: createAcme("--preset", "oxy"), want: `there is no preset "oxy"; choose apify,`},
		{args: createAcme("--preset", ""), want: "there is no preset"},
		{args: createAcme("--ports", "10000"), want: "FROM-TO"},
		{args: createAcme("--choice", "country=de,city=bonn"), want: "with one key"},
		{args: createAcme("--exhausted", "200 OK"), want: "from 400 to 599"},
		{args: createAcme("--attr", "source=other"), want: "--attr cannot set source"},
		{args: createAcme("--preset", "oxylabs", "--attr", "country=de"), want: "use --choice country=de"},
		{args: createAcme("--check-url", "127.0.0.1/ip"), want: "--check-url must begin"},
		{args: createAcme("--credentials-file", "u:zzz"), want: "--credentials-file: no such file"},
		{args: createAcme("--choice", "country=de"), want: "need --preset"},
		{
			args: createAcme("--preset", "zyte", "--choice", "country=de"),
			want: `the preset zyte has no choice "country"`,
		},
		{
			args: createAcme("--preset", "oxylabs", "--choice", "city=bonn"),
			want: `the preset oxylabs has no choice "city"`,
		},
		{args: createAcme("--header", "Zyte-Geolocation"), want: "must have the form NAME: VALUE"},
		{args: createAcme("--preset", "zyte", "--id-letters"), want: "the preset zyte sends no ID"},
		{
			args: createAcme("--username-template", "{username}-{id}", "--choice", "city=bonn"),
			want: `no template has the placeholder "{city}"`,
		},
		{args: fromStdin, stdin: `"joe:zzz"`, want: "without quotes"},
		{args: fromStdin, stdin: "'joe':'zzz'", want: "without quotes"},
		{args: fromStdin, stdin: "joe : zzz", want: "without spaces"},
		{args: fromStdin, stdin: "joe: zzz", want: "without spaces"},
		{args: fromStdin, stdin: "http://joe:zzz@127.0.0.1:1", want: "not a URL"},
		{args: fromStdin, stdin: "zzz", want: "one line user:pass"},
		{args: fromStdin, stdin: "u:zzz\nv:zzz\n", want: "one line user:pass"},
		{args: fromStdin, stdin: "127.0.0.1:7777:u:zzz", want: "without the endpoint"},
		{args: fromStdin, stdin: "customer-u-sessid-1:zzz", want: `the parameter "sessid-"`},
	} {
		code, stdout, stderr := offline(t, c.stdin, c.args...)
		if code != exit.Invalid || stdout != "" ||
			!strings.Contains(stderr, c.want) || strings.Contains(stderr, "zzz") {
			t.Errorf("%q with the input %q: exit code %d and %q, want 2 and %q",
				c.args, c.stdin, code, stdout+stderr, c.want)
		}
	}
}

func TestGetPresets_NamesSourcesAndSaysThatTheyAreUntested(t *testing.T) {
	_, stdout, stderr := offline(t, "", "get", "presets")
	for _, want := range []string{
		"CHECKED", "-sessid-{id}-sesstime-10:{password}",
		"https://developers.oxylabs.io/", "No preset has run against the real vendor",
	} {
		if !strings.Contains(stdout+stderr, want) {
			t.Errorf("%q is missing from\n%s%s", want, stdout, stderr)
		}
	}

	_, stdout, _ = offline(t, "", "get", "presets", "zyte", "-o", "json")
	var presets []map[string]any
	if err := json.Unmarshal([]byte(stdout), &presets); err != nil ||
		len(presets) != 1 || presets[0]["tested"] != false {
		t.Errorf("got %s (%v), want one untested preset", stdout, err)
	}
	if code, _, stderr := offline(t, "", "get", "presets", "oxy"); code != exit.NotFound {
		t.Errorf("an unknown preset: exit code %d and %q", code, stderr)
	}
}

func TestPresets_ADeprecatedPresetWorksWithAWarningButIsNoChoice(t *testing.T) {
	const create = "create vendor acme --dry-run --endpoint vendor.test:7777 --preset "
	for _, command := range []string{create + "netnut", "get presets netnut"} {
		code, stdout, stderr := offline(t, "", strings.Fields(command)...)
		if code != 0 || !strings.Contains(stdout, "-sid-{id}") ||
			!strings.Contains(stderr, "Warning: the preset netnut is deprecated") {
			t.Errorf("%s: exit code %d and\n%s%s", command, code, stdout, stderr)
		}
	}

	for _, command := range []string{create + "unknown", "get presets", "__complete create vendor acme --preset="} {
		_, stdout, stderr := offline(t, "", strings.Fields(command)...)
		if text := stdout + stderr; strings.Contains(text, "netnut") || !strings.Contains(text, "oxylabs") {
			t.Errorf("%s offers\n%s", command, text)
		}
	}
}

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
		if code != exit.Invalid || !strings.Contains(stderr, c.want) || strings.Contains(stderr, "zzz") {
			t.Errorf("%s with %q: exit code %d and %q, want 2 and %q", c.flags, c.login, code, stderr, c.want)
		}
	}
}

func TestCreateVendor_AcceptsWhatThePresetsVendorAllows(t *testing.T) {
	for _, flags := range []string{
		"--preset oxylabs --max-age 24h", "--preset iproyal --id-length 8 --id-letters",
		"--preset netnut --choice country=uk --id-length 6",
		"--preset netnut --username-template {username}-dc-{country}-sid-{id} --max-age 2h",
	} {
		if code, _, stderr := offline(t, "", createAcme(strings.Fields(flags+" --dry-run")...)...); code != 0 {
			t.Errorf("%s: exit code %d and %q", flags, code, stderr)
		}
	}

	code, _, stderr := offline(t, "zzz-cc-US:zzz-sessid-",
		createAcme("--preset", "oxylabs", "--credentials-file", "-")...)
	if code == exit.Invalid || !strings.Contains(stderr, `Warning: the credentials have the parameter "cc-"`) ||
		strings.Contains(stderr, "zzz") {
		t.Errorf("a fixed country: exit code %d and %q", code, stderr)
	}
}

func TestCreateVendor_KeepsTheTierAndPricesThatAreNotGiven(t *testing.T) {
	c := fakeCluster(t)
	for _, s := range []struct{ flags, want string }{
		{"", `0 null`},
		{"--price-per-gb 4", `1 {"perGB":"4"}`},
		{"", `1 {"perGB":"4"}`},
		{"--budget 20/day --price-per-hour 0.5", `1 {"perGB":"4","perHour":"0.5"}`},
		{"--price-per-gb 0 --price-per-hour 0", `0 {"perGB":"0","perHour":"0"}`},
		{"--preset zyte --price-per-request 1 --tier 5", `5 {"perGB":"0","perHour":"0","perRequest":"1"}`},
		{"--preset zyte", `5 {"perGB":"0","perHour":"0","perRequest":"1"}`},
		{"--preset zyte --tier 0", `0 {"perGB":"0","perHour":"0","perRequest":"1"}`},
		{"--preset zyte --price-per-request 2", `0 {"perGB":"0","perHour":"0","perRequest":"2"}`},
	} {
		runSteps(t, c, []step{{"create vendor acme --endpoint 127.0.0.1:7777 --no-auth --no-wait " + s.flags, 0, ""}})
		var p v1alpha1.Proxy
		if err := c.Get(t.Context(), kube.ObjectKey{Namespace: "default", Name: "acme"}, &p); err != nil {
			t.Fatal(err)
		}

		price, _ := json.Marshal(p.Spec.Price)
		if got := fmt.Sprintf("%d %s", p.Spec.Tier, price); got != s.want {
			t.Errorf("after %q, the tier and the price are %s, want %s", s.flags, got, s.want)
		}
	}
}
