package docs

import (
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/installed"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// fillWithFieldNames sets each string within v to the name of its field in angle brackets, so that
// a field which is added later is tested too.
func fillWithFieldNames(v reflect.Value, name string) {
	switch v.Kind() {
	case reflect.String:
		v.SetString("<" + name + ">")
	case reflect.Int:
		v.SetInt(503)
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fillWithFieldNames(v.Index(0), name)
	case reflect.Struct:
		for field, value := range v.Fields() {
			if field.IsExported() {
				fillWithFieldNames(value, field.Name)
			}
		}
	default:
	}
}

func TestTheCommandForAReportKeepsOnlyStatusesTriesAndTheNamesOfRules(t *testing.T) {
	tier.Standard(t)
	installed.Need(t, "jq")

	guide, err := os.ReadFile(filepath.Join(root, "docs/guides/diagnose.md"))
	if err != nil {
		t.Fatal(err)
	}
	command := regexp.MustCompile("(?s)## Report a problem.*?```sh\n(.*?)```").FindSubmatch(guide)
	if command == nil {
		t.Fatal("the guide has no such command")
	}

	var troubled client.RecentRequest
	fillWithFieldNames(reflect.ValueOf(&troubled).Elem(), "")
	withoutTries := client.RecentRequest{Path: "<Path>", StopRule: "<StopRule>"}
	requests, _ := json.Marshal([]client.RecentRequest{troubled, withoutTries})

	shell := exec.CommandContext(t.Context(), "sh", "-c", "epx() { cat; }\n"+string(command[1]))
	shell.Stdin = bytes.NewReader(requests)
	report, err := shell.CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, report)
	}

	kept := regexp.MustCompile(`<\w*>`).FindAllString(string(report), -1)
	slices.Sort(kept)
	const want = "<Class> <Error> <ExitRule> <Kind> <NextRules> <Reason> <Result> <StopRule> <Verdict> <VerdictRule>"
	if got := strings.Join(slices.Compact(kept), " "); got != want {
		t.Errorf("the report keeps %s, want %s", got, want)
	}
	if strings.Count(string(report), "\n") != 2 || strings.Count(string(report), `"status":503`) != 3 {
		t.Errorf("a request or a status is missing:\n%s", report)
	}
}
