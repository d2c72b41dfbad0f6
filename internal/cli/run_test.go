package cli

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/route"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/server"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/authority"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

func TestURLAndForward(t *testing.T) {
	serveReport(t, gatewayapi.Report{}, func(o *server.Options) { o.Gateway.URL = "http://127.0.0.1:3128" })
	runSteps(t, nil, []step{
		{"url --socks5 --pool de --session cart", 0, `^socks5h://.*pool=de,session=cart:.+@127.0.0.1:3128\n$`},
		{"url --attr de", exit.Invalid, `KEY=VALUE`},
		{"url --session a,country=fr", exit.Invalid, `--session must be`},
		{"forward --listen :0", exit.Invalid, `loopback`},
	})
}

func TestGatewayArg_TakesOnlyValidTuning(t *testing.T) {
	isolate(t)
	const run = "run --proxies missing.txt --gateway-arg="
	runSteps(t, nil, []step{
		{"run --gateway-arg=--access-log true", exit.Invalid, `--gateway-arg needs --proxies`},
		{run + "--max-sessions=0 true", exit.Invalid, `--gateway-arg: --max-sessions is 0, but must be between 1 and`},
		{
			run + "--listen=127.0.0.1:0 true", exit.Invalid,
			`--gateway-arg: .*-listen; an embedded gateway takes only --access-log, --cache-mib, --dial-timeout`,
		},
		{run + "--help true", exit.Invalid, `takes only`},
		{run + "access-log true", exit.Invalid, `unexpected argument`},
	})
}

func TestRunMetricsListen_NeedsAnAddressAndAGatewayOfItsOwn(t *testing.T) {
	isolate(t)
	runSteps(t, nil, []step{
		{"run --metrics-listen=127.0.0.1:9090 true", exit.Invalid, `--metrics-listen needs --proxies`},
		{
			"run --proxies missing.txt --metrics-listen=9090 true", exit.Invalid,
			`--metrics-listen.*use the form IP:PORT`,
		},
	})
}

func TestWait_ReachesTheUserNameOrHasOneError(t *testing.T) {
	serveReport(t, gatewayapi.Report{}, func(o *server.Options) { o.Gateway.URL = "http://127.0.0.1:3128" })
	wantOutputs(t, map[string][]string{
		"url -o json --wait 0":   {`wait=0"`},
		"url -o json --wait 25":  {`wait=25"`},
		"url -o json --wait 30s": {`wait=30"`},
	})

	var flags route.Flags
	command := &cobra.Command{}
	flags.Register(&factory.Factory{}, command)
	if err := command.ParseFlags([]string{"--mirror", "--wait=5m"}); err != nil {
		t.Fatal(err)
	}
	if got, err := flags.Parameters(""); err != nil || strings.Join(got, ",") != "mirror,wait=300" {
		t.Errorf("with --mirror, the parameters are %q: %v", got, err)
	}

	for _, command := range []string{
		"url --wait 31s", "url --wait=", "url --wait=-1", "url --wait 1.5s",
		"url --inspect --wait 301", "forward --wait soon",
		"run --wait 99999999999999 -- true",
	} {
		if _, notes, code := epx(command); code != exit.Invalid ||
			!strings.Contains(notes, "--wait must be whole seconds from 0s to 30s") {
			t.Errorf("epx %s exits with %d: %s", command, code, notes)
		}
	}
}

func TestCA_IsAcceptedOnlyWhereNobodyCanReplaceIt(t *testing.T) {
	ca, _, err := authority.Generate(time.Now())
	if err != nil {
		t.Fatal(err)
	}

	for address, safe := range map[string]bool{
		"https://api.example": true, "http://127.0.0.1:8090": true,
		"http://[::1]:8090": true, "http://localhost:8090": true,
		"http://api.example": false, "http://192.0.2.1": false,
		"http://localhost.example": false, "http://127.0.0.1.example": false,
	} {
		u, _ := url.Parse(address)
		from, access := &factory.API{
			Where: address, TamperProof: factory.TamperProof(u),
		}, client.Access{CACertificate: "\x1b[2J\n" + string(ca)}
		if _, err := (route.CASource{}).Accept(from, access); (err == nil) != safe ||
			err != nil && !strings.Contains(err.Error(), "--inspect-allow-http") {
			t.Errorf("%s: %v", address, err)
		}
		if got, err := (route.CASource{AllowHTTP: true}).Accept(from, access); err != nil || string(got) != string(ca) {
			t.Errorf("%s with --inspect-allow-http: %q, %v", address, got, err)
		}
	}
}

func TestCA_ComesFromATeamsFileIfTheAPIUsesPlainHTTP(t *testing.T) {
	mounted, _, err := authority.Generate(time.Now())
	if err != nil {
		t.Fatal(err)
	}
	sent, _, err := authority.Generate(time.Now())
	if err != nil {
		t.Fatal(err)
	}
	dir, access := t.TempDir(), client.Access{CACertificate: string(sent)}

	t.Setenv(route.EnvCAFile, writeFile(t, dir, "ca.crt", string(mounted)))
	for isTamperProof, want := range map[bool][]byte{false: mounted, true: sent} {
		got, err := (route.CASource{}).Accept(&factory.API{TamperProof: isTamperProof}, access)
		if err != nil || string(got) != string(want) {
			t.Errorf("with TamperProof %t, the CA is %q: %v", isTamperProof, got, err)
		}
	}

	for path, says := range map[string]string{
		dir + "/missing": "mount the team's ConfigMap", writeFile(t, dir, "empty", ""): "has no PEM certificate",
	} {
		t.Setenv(route.EnvCAFile, path)
		if _, err := (route.CASource{}).Accept(&factory.API{}, access); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%s: %v", path, err)
		}
	}
}

func TestInspect_FailsWithoutAUsableCA(t *testing.T) {
	t.Setenv("HOME", t.TempDir())
	for _, c := range []struct {
		ca, command string
		code        int
		says        string
	}{
		{"", "ca", 3, "inspection.enabled"},
		{"", "url --inspect", 3, "inspection.enabled"},
		{"", "forward --inspect", 3, "inspection.enabled"},
		{"", "run --inspect no-such-program", 3, "inspection.enabled"},
		{"text", "ca", 1, "caCertificate has no PEM certificate"},
		{"text", "run --inspect no-such-program", 1, "caCertificate has no PEM certificate"},
	} {
		operator := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			json.NewEncoder(w).Encode(map[string]string{
				"url": "http://gateway.test:3128", "username": "u", "password": "p", "caCertificate": c.ca,
			})
		}))

		var stdout, stderr strings.Builder
		code := Run(append([]string{"epx", "--api", operator.URL}, strings.Fields(c.command)...), nil, &stdout, &stderr)
		operator.Close()
		if code != c.code || stdout.Len() > 0 || !strings.Contains(stderr.String(), c.says) {
			t.Errorf("epx %s: code %d, %q, %q", c.command, code, stdout.String(), stderr.String())
		}
	}
}

func TestProxyFlag_BadInputNamesTheFlagAndNoSecret(t *testing.T) {
	const url = "http://joe:zzz@127.0.0.1:1"
	for _, c := range []struct {
		flags          []string
		variable, want string
	}{
		{flags: []string{"--proxy="}, want: "--proxy: it must be HOST:PORT"},
		{flags: []string{"--proxy=http://joe:zzz@127.0.0.1"}, want: "--proxy: it must be HOST:PORT"},
		{flags: []string{"--proxy=http://127.0.0.1:1/list?token=zzz"}, want: "--proxy: it must be HOST:PORT"},
		{flags: []string{"--proxy", "HTTP_PROXY=" + url}, want: "--proxy: it must be HOST:PORT"},
		{flags: []string{"--proxy", url + "," + url}, want: "--proxy: it must be HOST:PORT"},
		{flags: []string{"--proxy", "--rotating", url}, want: "a proxy belongs after --proxy"},
		{flags: []string{"--proxy=socks4://joe:zzz@127.0.0.1:1"}, want: "--proxy: the scheme is not supported"},
		{flags: []string{"--proxy=run_test.go"}, want: "pass a list with --proxies"},
		{flags: []string{"--proxy=env"}, want: "--proxy env needs the proxy's URL in EGRESS_LIST_PROXY"},
		{
			flags: []string{"--proxy=env"}, variable: url + "\n" + url,
			want: "--proxy env: EGRESS_LIST_PROXY: it must be one proxy",
		},
		{flags: []string{"--proxy", url, "--proxy", url}, want: "--proxy can be given only once"},
		{flags: []string{"--proxy", url, "--proxies=list.txt"}, want: "--proxy cannot be combined with --proxies"},
		{flags: []string{"--proxy", url, "--format=csv"}, want: "--format applies only together with --proxies"},
		{
			flags: []string{"--proxy", url, "--rotating", "--observe-exit"},
			want:  "--observe-exit cannot be combined with --rotating",
		},
		{
			flags: []string{"--proxy", url, "--rotating", "--session=cart"},
			want:  "--session cannot be combined with --rotating",
		},
		{flags: []string{"--rotating"}, want: "--rotating applies only together with --proxies or --proxy"},
	} {
		t.Setenv("EGRESS_LIST_PROXY", c.variable)
		code, stdout, stderr := offline(t, "", slices.Concat([]string{"run"}, c.flags, []string{"--", "true"})...)
		if code != exit.Invalid || stdout != "" ||
			!strings.Contains(stderr, c.want) || strings.Contains(stderr, "zzz") {
			t.Errorf("%q: exit code %d and %q, want 2 and %q", c.flags, code, stdout+stderr, c.want)
		}
	}
}

func TestRunHelp_IsShortAndNamesTheGlobalFlags(t *testing.T) {
	help, _, _ := epx("run --help")
	if words := len(strings.Fields(help)); words > 800 {
		t.Errorf("the help has %d words; move details to docs/reference/epx.md", words)
	}

	_, global, _ := strings.Cut(help, "\nGlobal Flags:\n")
	newRoot(&factory.Factory{}).PersistentFlags().VisitAll(func(f *pflag.Flag) {
		if !strings.Contains(global, "--"+f.Name) {
			t.Errorf("the global flags lack --%s:\n%s", f.Name, global)
		}
	})
}

func TestRunHelp_HasEachFlagInOneGroup(t *testing.T) {
	wantOutputs(t, map[string][]string{"run --help": {
		`\nCommon flags:\n +--proxies (.+\n){13}\nProxies for this run:\n(.+\n)+ +--scheme `,
		`\nHealth checks:\n +--probe-url `,
	}})

	help, _, _ := epx("run --help")
	run, _, _ := newRoot(&factory.Factory{}).Find([]string{"run"})
	run.Flags().VisitAll(func(f *pflag.Flag) {
		if rows := regexp.MustCompile(`(?m)^ +(-., )?--`+f.Name+` `).FindAllString(help, -1); len(rows) != 1 &&
			!f.Hidden {
			t.Errorf("the help has --%s %d times", f.Name, len(rows))
		}
	})
}
