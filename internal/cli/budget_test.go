package cli

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

func TestCreateBudget_NamesTheScopeThatItKeeps(t *testing.T) {
	runSteps(t, fakeCluster(t), []step{
		{
			"create budget acme --no-wait --limit 20/day --attr source=acme --principal nobody",
			0, `Created the budget acme`,
		},
		{
			"create budget acme --no-wait --limit 5/day", 0,
			`still covers only the proxies with source=acme and the traffic of nobody`,
		},
		{"get budgets", 0, `acme .* 5/day .* source=acme +nobody\n`},
		{
			"create budget acme --no-wait --limit 5/day --pool de --principal team",
			0, `^((budget acme|Warning): .*\n)+Updated the budget acme`,
		},
		{"get budgets", 0, `pool=de +team\n`},
	})
}

func TestCreate_APriceSelectsTheTier(t *testing.T) {
	type priced struct {
		Tier  int32
		Price v1alpha1.Price
	}

	for flags, want := range map[string]priced{
		"":                           {},
		"--price-per-hour 0.0060":    {0, v1alpha1.Price{PerHour: "0.006"}},
		"--price-per-gb 4.5":         {1, v1alpha1.Price{PerGB: "4.5"}},
		"--price-per-request 0.0015": {2, v1alpha1.Price{PerRequest: "0.0015"}},
		"--price-per-request 0":      {0, v1alpha1.Price{PerRequest: "0"}},
		"--price-per-gb 0":           {0, v1alpha1.Price{PerGB: "0"}},
		"--price-per-gb 4 --tier 0":  {0, v1alpha1.Price{PerGB: "4"}},
		"--tier 9 --price-per-gb 15": {9, v1alpha1.Price{PerGB: "15"}},
	} {
		args := append(strings.Fields(flags), "--dry-run", "-o", "json")
		var vendor struct{ Spec priced }
		_, stdout, stderr := offline(t, "", createAcme(args...)...)
		if err := json.Unmarshal([]byte(stdout), &vendor); err != nil || vendor.Spec != want {
			t.Errorf("a vendor with %q: got %+v (%v, %s), want %+v", flags, vendor.Spec, err, stderr, want)
		}

		var pools struct {
			Items [1]struct {
				Spec struct{ Template struct{ Spec priced } }
			}
		}

		_, stdout, stderr = offline(t, "",
			append([]string{"create", "pool", "own", "--provider", "local", "--no-auth"}, args...)...)
		if err := json.Unmarshal([]byte(stdout), &pools); err != nil || pools.Items[0].Spec.Template.Spec != want {
			t.Errorf("a pool with %q: got %+v (%v, %s), want %+v", flags, pools, err, stderr, want)
		}
	}
}

func TestCreateVendor_AnUnblockerGetsItsHeadersAndNeedsItsPrice(t *testing.T) {
	args := createAcme("--preset", "zyte", "--header", "Zyte-Geolocation: DE", "--dry-run", "-o", "json")
	if code, _, stderr := offline(t, "", args...); code != 2 || !strings.Contains(stderr, "needs --price-per-request") {
		t.Errorf("without a price, the exit code is %d, and the notes are %q", code, stderr)
	}

	var vendor v1alpha1.Proxy
	_, stdout, stderr := offline(t, "", append(args, "--price-per-request", "0.001")...)
	if err := json.Unmarshal([]byte(stdout), &vendor); err != nil {
		t.Fatal(err, stderr)
	}

	want := []v1alpha1.VendorHeader{
		{Name: "Zyte-Disable-Follow-Redirect", Value: "true"},
		{Name: "Zyte-Geolocation", Value: "DE"},
	}
	if got := vendor.Spec.Rotating.Headers; !slices.Equal(got, want) {
		t.Errorf("the headers are %v", got)
	}
}

func TestCreateVendor_ErrorsAreFreeOnlyWithThePresetZyteOrTheFlag(t *testing.T) {
	for flags, want := range map[string]string{
		"--preset zyte": "true 3m30s", "--preset zyte --free-errors=false --response-timeout 1m": "false 1m0s",
		"--preset brightdata": "false 0s", "--preset brightdata --free-errors --response-timeout 3m": "true 3m0s",
	} {
		var vendor v1alpha1.Proxy
		_, stdout, stderr := offline(t, "", createAcme(strings.Fields(flags+" --price-per-request 0.001 --dry-run -o json")...)...)
		if err := json.Unmarshal([]byte(stdout), &vendor); err != nil {
			t.Fatal(err, stderr)
		}

		spec := fleet.RotatingSpec(vendor.Spec.Rotating)
		if got := fmt.Sprint(spec.FreeErrors, " ", spec.ResponseTimeout()); got != want {
			t.Errorf("%s: got %s, want %s", flags, got, want)
		}
	}
}

func TestCreateVendor_PrintsItsBudgetFirst(t *testing.T) {
	_, stdout, stderr := offline(t, "", createAcme("--budget", "50G/month", "--dry-run")...)
	documents := strings.Split(stdout, "---\n")
	var got v1alpha1.Budget
	if len(documents) != 3 || yaml.UnmarshalStrict([]byte(documents[1]), &got) != nil {
		t.Fatalf("got %s%s, want a Budget and a Proxy", stdout, stderr)
	}

	want := v1alpha1.BudgetSpec{
		Selector: map[string]v1alpha1.AttributeValue{"source": "acme"},
		Period:   v1alpha1.BudgetPeriodMonth, MaxBytes: "50G",
	}
	if !reflect.DeepEqual(got.Spec, want) {
		t.Errorf("got %+v, want %+v", got.Spec, want)
	}
}

func TestCosts_BadInputNamesTheFlag(t *testing.T) {
	for args, want := range map[string]string{
		"create pool own --tier 10":                                    `"--tier" flag: must be a number from 0 to 9`,
		"create pool own --price-per-hour 0,5":                         `"--price-per-hour" flag: must be a decimal number`,
		"import --source acme --price-per-gb $4":                       `"--price-per-gb" flag: must be a decimal number`,
		"import --source acme --price-per-gb 1000000000":               `"--price-per-gb" flag: must have at most nine digits`,
		"create site shop.example --max-tier -1":                       `"--max-tier" flag: must be a number from 0 to 9`,
		"create vendor acme --endpoint 127.0.0.1:1 --budget 20":        `"--budget" flag: must end with /day or /month`,
		"create vendor v --endpoint v.test:1 --budget 2/day --dry-run": "--budget 2/day is a cost, so it needs --price-per-gb",
		"create budget acme":                                           `"limit" not set`,
		"create budget acme --limit 5X/day":                            `"--limit" flag: must begin with a cost`,
		"create budget Acme --limit 5/day":                             "NAME must be",
		"create budget acme --limit 5/day --principal=":                "--principal is empty",
	} {
		if code, stdout, stderr := offline(t, "", strings.Fields(args)...); code != exit.Invalid ||
			stdout != "" || !strings.Contains(stderr, want) {
			t.Errorf("epx %s: exit code %d and %q, want 2 and %q", args, code, stdout+stderr, want)
		}
	}
}

func TestBudgetCommands_SayThatTheClusterLacksTheKind(t *testing.T) {
	group := v1alpha1.GroupVersion().String()
	discovery := map[string]string{
		"/api": `{"versions": []}`,
		"/apis": `{"groups": [{"name": "` + v1alpha1.Group +
			`", "versions": [{"groupVersion": "` + group + `", "version": "v1alpha1"}]}]}`,
		"/apis/" + group: `{"groupVersion": "` + group +
			`", "resources": [{"name": "proxies", "kind": "Proxy", "namespaced": true}]}`,
	}
	older := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_, _ = w.Write([]byte(discovery[r.URL.Path]))
	}))
	defer older.Close()

	kubeconfig := filepath.Join(t.TempDir(), "kubeconfig")
	config := `{current-context: c, contexts: [{name: c, context: {cluster: c}}], clusters: [{name: c, cluster: {server: "` +
		older.URL + `"}}]}`
	if err := os.WriteFile(kubeconfig, []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}

	for _, args := range []string{"get budgets", "create budget acme --limit 5/day", "delete budget acme"} {
		code, _, stderr := offline(t, "", append(strings.Fields(args), "--kubeconfig", kubeconfig)...)
		if code != exit.Unreachable || !strings.Contains(stderr, "no CustomResourceDefinition for Budgets") {
			t.Errorf("epx %s: exit code %d and %q", args, code, stderr)
		}
	}
}
