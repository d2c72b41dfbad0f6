package listflags

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site/siteobject"
)

// readSites returns the Sites of a run with both rate flags, and its notes. Each spec becomes a
// Site, and they are named a, b and so on.
func readSites(t *testing.T, specs ...string) (*site.Index, string) {
	const head = "{apiVersion: crawl.example.com/v1alpha1, "
	objects := head + "kind: Proxy, metadata: {name: p}, spec: {mode: External, endpoint: {host: 127.0.0.1, port: 1}}}"
	for i, spec := range specs {
		objects += "\n---\n" + head + "kind: Site, metadata: {name: " + string(rune('a'+i)) + "}, spec: " + spec + "}"
	}
	file := filepath.Join(t.TempDir(), "objects.yaml")
	if err := os.WriteFile(file, []byte("---\n"+objects), 0o600); err != nil {
		t.Fatal(err)
	}

	var flags Flags
	cmd := &cobra.Command{}
	flags.Register(cmd, false)
	flags.Limits.Register(cmd.Flags())
	if err := cmd.ParseFlags([]string{"-f", file, "--rate", "0.5/s", "--rate-per-exit", "6/m"}); err != nil {
		t.Fatal(err)
	}

	var notes strings.Builder
	read, err := flags.Read(t.Context(), output.Streams{Notes: &notes}, "")
	if err != nil {
		t.Fatal(err)
	}

	var all []*site.Spec
	for _, s := range read.Objects.Sites {
		all = append(all, siteobject.Spec(s))
	}
	return site.NewIndex(all), notes.String()
}

func ratesOf(sites *site.Index, host string) string {
	limit := sites.Find("default", host).RateLimit()
	return limit.Total.String() + " " + limit.PerExit.String()
}

func TestLimits_RatesApplyToEachHostSeparately(t *testing.T) {
	for name, specs := range map[string][]string{
		"without a Site":        nil,
		"with a Site for *":     {`{hosts: ["*"], maxTries: 2}`},
		"with a Site for one":   {`{hosts: [a.test], maxTries: 2}`},
		"with a platform's own": {`{hostsWithHeader: {name: X-Shop}}`},
	} {
		sites, notes := readSites(t, specs...)
		a, b := sites.Find("default", "a.test"), sites.Find("default", "b.test")
		if ratesOf(sites, "a.test") != "30/m 6/m" || ratesOf(sites, "b.test") != "30/m 6/m" || a.Key == b.Key || notes != "" {
			t.Errorf("%s: the hosts have %+v and %+v, and the notes are %q", name, a.Spec, b.Spec, notes)
		}
		if strings.Contains(strings.Join(specs, ""), "maxTries") && a.MaxTries() != 2 {
			t.Errorf("%s: the Site of the file no longer applies", name)
		}
	}
}

func TestLimits_ASitesOwnRateWinsAndTheRunSaysSo(t *testing.T) {
	sites, notes := readSites(t,
		`{hosts: [fast.test], rateLimit: {total: 9/s}}`,
		`{hosts: ["*"], rateLimit: {perExit: 1/h}}`,
		`{hosts: [one.test, two.test]}`)
	for host, want := range map[string]string{"fast.test": "9/s 6/m", "other.test": "30/m 1/h", "two.test": "30/m 6/m"} {
		if got := ratesOf(sites, host); got != want {
			t.Errorf("%s has the rates %s, want %s", host, got, want)
		}
	}

	const want = `epx: the Site a keeps its own rate of 9/s in place of --rate
epx: the Site b keeps its own rate of 1/h in place of --rate-per-exit
epx: the hosts of the Site c share one --rate
epx: the hosts of the Site c share one --rate-per-exit
`
	if notes != want {
		t.Errorf("the notes are\n%s", notes)
	}
}
