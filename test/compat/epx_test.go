package compat

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/go-logr/logr"
	"github.com/google/go-cmp/cmp"
	"github.com/spf13/pflag"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/check"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/doctor/cloudcheck"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/doctor/compare"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/run/summary"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/report"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/losses"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/server"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/usage"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/importer"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/authority"
	api "github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

func epx(args ...string) (stdout string, code int) {
	var out strings.Builder
	code = cli.Run(append([]string{"epx"}, args...), strings.NewReader("vendor.test:8080:customer:password\n"), &out, io.Discard)
	return out.String(), code
}

// epxCommands lists the commands with their aliases and flags, as the help shows them.
func epxCommands(*testing.T) (out []string) {
	var walk func(command string)
	walk = func(command string) {
		help, _ := epx(append(strings.Fields(command)[1:], "--help")...)
		_, help, _ = strings.Cut(help, "Usage:\n")
		out = append(out, command)

		for section := range strings.SplitSeq(help, "\n\n") {
			switch title, body, _ := strings.Cut(section, ":\n"); title {
			case "Examples", "Global Flags":
			case "Aliases":
				for alias := range strings.SplitSeq(strings.TrimSpace(body), ", ") {
					out = append(out, command+" is also "+alias)
				}
			default: // A group of flags or of commands.
				for _, m := range regexp.MustCompile(`(?m)^ +(?:(-\w), )?(--[a-z0-9-]+).*?(?:\(default "?([^ ")]+)"?\))?$`).FindAllStringSubmatch(body, -1) {
					if m[2] == "--help" {
						continue
					}
					out = append(out, command+" "+m[2])
					if m[1] != "" {
						out = append(out, command+" "+m[2]+" is also "+m[1])
					}
					if m[3] != "" {
						out = append(out, command+" "+m[2]+" default="+m[3])
					}
				}
				for _, m := range regexp.MustCompile(`(?m)^  ([a-z]+) `).FindAllStringSubmatch(body, -1) {
					walk(command + " " + m[1])
				}
			}
		}
	}

	walk("epx")
	return out
}

// serveAPI serves the operator's real HTTP API, and points epx at it. The API has the leases of the
// samples, a failed probe, some usage and a CA.
func serveAPI(t *testing.T) {
	l := startLedger(t, nil, 0)
	l.fill()
	slow := l.fleet.Get(named("slow"))
	l.fleet.SetFailure(slow.Key, slow.Subject(), fleet.Failure{Reason: "Timeout", Message: "the probe has timed out"})

	archive := usage.NewArchive(l.clock, logr.Discard())
	archive.Loaded()
	archive.Add(principal, site, "crawl/pool/own", figures(1))

	certificate, key, err := authority.Generate(sampleTime())
	must(t, err)
	ca, err := authority.Parse(certificate, key)
	must(t, err)

	s, err := server.New(server.Options{
		Token: "token", Fleet: l.fleet, Ledger: l.Ledger, Clock: l.clock, Usage: usage.New(l.clock),
		Gateway: server.GatewayOptions{Token: "token-of-the-gateways", URL: "http://gateway.test:3128"},
		Archive: archive, Activity: usage.NewActivity(l.clock), Inspection: server.InspectionOptions{Authority: func() *authority.Authority { return ca }},
	})
	must(t, err)

	listener := s.Listener("127.0.0.1:0", nil)
	background(t, listener.Start)
	address, err := listener.Addr(t.Context())
	must(t, err)

	t.Setenv("EGRESS_API", "http://"+address.String())
	t.Setenv("EPX_DATA_DIR", t.TempDir())
	t.Setenv("KUBECONFIG", t.TempDir()+"/none")
	t.Setenv("DISCOVERY_TOKEN", "token")
}

// epxOutput lists the exit codes and JSON fields of commands against a real API. test/upgrade
// covers the commands that need epx up.
func epxOutput(t *testing.T) (out []string) {
	serveAPI(t)
	for _, command := range []string{
		"status", "get proxies", "get leases", "get cooldowns", "url --session cart", "doctor --attr name=nobody",
		"import - --dry-run --show-secrets --attr country=de", "ban crawl/plain --target shop.example", "unban crawl/plain",
		"get proxies nobody", "ban --session nobody", "get nothing", "url --no-such-flag", "env",
		"ca", "url --inspect", "usage --since 2020-01-01", "top", "requests", "get presets", "get presets nobody",
		"create site shop.example --dry-run --banned-text captcha --rate 20/s", "create budget acme --dry-run --limit 20/day",
		"create vendor acme --dry-run --preset oxylabs --endpoint vendor.test:7777 --probe-url http://probe.test/ --budget 50G/month",
		"usage --since 2020-01-01 --by day --limit 5", "create token agent --dry-run --allow-host shop.example --deny-host ads.shop.example --observer",
		"create site news.example --dry-run --mirror --insecure-skip-verify --refuse image --robots examplebot --repeat-posts /graphql",
		"status --check", "usage --since 2020-01-01 --by hour --site " + site,
		"create vendor acme --dry-run --show-secrets --endpoint gate.test:7777 --credentials-file -",
		"create site blog.example --dry-run --expect Price --expect-path /item/ --streaming", "check",
		"create site platform --dry-run --hosts-with-header Server:platform", "create site fixed.example --dry-run --no-learning",
		"create vendor acme --dry-run --preset zyte --endpoint vendor.test:7777 --price-per-request 0.0015 --header Zyte-Geolocation:DE",
		"create vendor acme --dry-run --preset zyte --endpoint vendor.test:7777 --price-per-request 0.0015 --free-errors --response-timeout 3m",
		"version",
	} {
		text, code := epx(strings.Fields(command + " -o json")...)
		out = append(out, fmt.Sprintf("epx %s: exits with %d", command, code))
		var value any
		if json.Unmarshal([]byte(text), &value) == nil {
			out = append(out, fieldsOf("epx "+command+": ", value)...)
		}
	}

	table, _ := epx("usage", "--since", "2020-01-01", "-o", "csv")
	header, _, _ := strings.Cut(table, "\n")
	for i, column := range strings.Split(header, ",") {
		out = append(out, fmt.Sprintf("epx usage -o csv: column %d is %s", i+1, column))
	}

	presets, _ := epx("get", "presets", "-o", "json")
	var all []struct{ Name string }
	must(t, json.Unmarshal([]byte(presets), &all))
	for _, preset := range all {
		out = append(out, "epx create vendor --preset "+preset.Name)
	}

	return slices.Concat(out, epxReports(t), runVariables(t))
}

// runVariables lists the variables in the reference's table about the environment of a run. That
// table is not generated, so a variable counts only if the source has it too.
func runVariables(t *testing.T) (out []string) {
	code := strings.ToUpper(source(t, "internal/cli") + source(t, "internal/host/through"))
	for _, section := range matches(t, "docs/reference/epx.md", `(?s)\n## The environment of a run\n(.*?)\n#`) {
		for _, m := range regexp.MustCompile("`(\\w+_\\w*[A-Za-z])`").FindAllStringSubmatch(section[1], -1) {
			if strings.Contains(code, `"`+strings.ToUpper(m[1])) {
				out = append(out, "epx run sets or removes the variable "+m[1])
			}
		}
	}
	return out
}

// epxReports lists the JSON fields that only traffic through a gateway, or a cloud, would fill. It
// reads them from the types that the commands print.
func epxReports(t *testing.T) (out []string) {
	for command, printed := range map[string]any{
		"top": api.Activity{}, "requests": []api.RecentRequest{}, "doctor --compare": compare.Report{}, "doctor --provider": cloudcheck.Report{},
		"run": summary.Document{}, "check": []check.Item{}, "status": report.Status{},
	} {
		out = append(out, encoded("epx "+command+" prints ", reflect.TypeOf(printed))...)
	}

	// The fields of a Budget are recorded with its CRD.
	out = slices.DeleteFunc(out, func(line string) bool { return strings.HasPrefix(line, "epx status prints .budgets[].") })
	for _, value := range []any{
		compare.Works, compare.BlocksSomeExits, compare.BlocksGroup, compare.BlocksEveryone, compare.ForbidsURL, compare.RateLimited,
		compare.BlocksHandshake, compare.NoResponse, compare.Failed, compare.Unknown, compare.PerAddress, compare.InTotal,
	} {
		out = append(out, fmt.Sprint("epx doctor --compare prints the value ", value))
	}
	for _, value := range []any{
		summary.NotStarted, summary.GaveUp, summary.Interrupted, summary.Failed, summary.TooManyLost, summary.TooFewPages, summary.Succeeded,
		losses.Banned, losses.RateLimited, losses.Denied, losses.ServerError, losses.Redirected, losses.Failed,
	} {
		out = append(out, fmt.Sprint("epx run prints the value ", value))
	}

	out = append(out, fmt.Sprint("epx run prints the version ", summary.Version),
		fmt.Sprint("epx run --max-lost: exits with ", exit.TooManyLost), fmt.Sprint("epx run --give-up-after: exits with ", exit.GaveUp))

	// The constants for the result of a list's entry and of its site are not exported, so they are
	// read from the source.
	for _, m := range matches(t, "internal/cli/cmd/check/*.go", `(?m)^\t\w+ +(?:state|treatment) += "(\w+)"`) {
		out = append(out, "epx check prints the value "+m[1])
	}
	return out
}

// fieldsOf lists the paths and types in decoded JSON.
func fieldsOf(path string, value any) (out []string) {
	switch value := value.(type) {
	case object:
		for name, field := range value {
			out = append(out, fieldsOf(path+"."+name, field)...)
		}
	case []any:
		out = append(out, path+"[]")
		for _, item := range value {
			out = append(out, fieldsOf(path+"[]", item)...)
		}
	default:
		out = append(out, fmt.Sprintf("%s %T", path, value))
	}
	return out
}

// imported is a run of epx import and what it created.
type imported struct {
	Arguments []string
	List      string
	Summary   object
	Proxies   []v1alpha1.Proxy
	Secrets   []corev1.Secret
}

// repeat runs the import in a cluster that has the given objects, and returns its summary and the
// objects afterwards.
func (i imported) repeat(t *testing.T, proxies []v1alpha1.Proxy, secrets []corev1.Secret) imported {
	scheme := runtime.NewScheme()
	must(t, corev1.AddToScheme(scheme))
	must(t, v1alpha1.AddToScheme(scheme))
	proxyList, secretList := &v1alpha1.ProxyList{Items: proxies}, &corev1.SecretList{Items: secrets}
	c := fake.NewClientBuilder().WithScheme(scheme).WithLists(proxyList.DeepCopy(), secretList.DeepCopy()).Build()

	var list importer.Import
	flags := pflag.NewFlagSet("import", pflag.ContinueOnError)
	list.Register(flags)
	must(t, flags.Parse(i.Arguments))

	var stdout bytes.Buffer
	must(t, list.Run(t.Context(), importer.Env{
		Kube:   func(context.Context) (client.Client, string, error) { return c, "default", nil },
		Output: "json", Stdin: strings.NewReader(i.List), Stdout: &stdout, Stderr: io.Discard,
	}, flags.Args()))

	var result imported
	must(t, json.Unmarshal(stdout.Bytes(), &result.Summary))
	proxyList, secretList = &v1alpha1.ProxyList{}, &corev1.SecretList{}
	must(t, c.List(t.Context(), proxyList))
	must(t, c.List(t.Context(), secretList))
	result.Proxies, result.Secrets = proxyList.Items, secretList.Items
	return result
}

// identities returns the names, labels and annotations by which later imports and users' scripts
// recognize the objects.
func (i imported) identities() map[string][]map[string]string {
	out := map[string][]map[string]string{}
	for _, p := range i.Proxies {
		out["Proxy "+p.Name] = []map[string]string{p.Labels, p.Annotations}
	}
	for _, s := range i.Secrets {
		out["Secret "+s.Name] = []map[string]string{s.Labels}
	}
	return out
}

func TestImport_KeepsTheNamesAndObjectsOfARelease(t *testing.T) {
	eachRelease(t, "imported.json", func(t *testing.T, r release) {
		stored := decode[imported](t, r.file("imported.json"))
		first := stored.repeat(t, nil, nil)
		if diff := cmp.Diff(stored.identities(), first.identities()); diff != "" {
			t.Errorf("the same list gives other objects (-release +now):\n%s", diff)
		}

		if lost := missing("the summary", stored.Summary, first.Summary); lost != "" {
			t.Error(lost)
		}

		again := stored.repeat(t, stored.Proxies, stored.Secrets)
		if at[float64](again.Summary, "proxies", "unchanged") != float64(len(stored.Proxies)) || len(again.Secrets) != len(stored.Secrets) {
			t.Errorf("importing over the release's objects changes them: %v", again.Summary)
		}
	})
}
