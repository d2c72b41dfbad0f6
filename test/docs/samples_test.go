package docs

import (
	"maps"
	"regexp"
	"slices"
	"testing"
)

func TestEveryTypeHasASampleThatIsAdmitted(t *testing.T) {
	for _, name := range append(slices.Collect(maps.Keys(factories())), "external") {
		file, proxies := "config/samples/proxy_"+name+".yaml", 0
		if slices.Contains([]string{"aws", "digitalocean", "hetzner"}, name) {
			file = "config/samples/proxypool_" + name + ".yaml"
		}
		for _, doc := range documents(t, file, read(t, file)) {
			if doc["kind"] == "Proxy" || doc["kind"] == "ProxyPool" {
				proxies++
			}
			if err := dryRun(t, doc); err != nil {
				t.Errorf("%s: %v", file, err)
			}
		}
		if proxies == 0 {
			t.Errorf("%s has no Proxy", file)
		}
	}
}

func TestSamples_PoolsAreAdmitted(t *testing.T) {
	for _, file := range []string{"config/samples/proxypool_local.yaml", "config/samples/proxypool_gcp.yaml"} {
		docs := documents(t, file, read(t, file))
		if len(docs) != 1 || docs[0]["kind"] != "ProxyPool" {
			t.Fatalf("%s is not one ProxyPool", file)
		}
		if err := dryRun(t, docs[0]); err != nil {
			t.Errorf("%s: %v", file, err)
		}
	}
}

// The sample of a providers file works as it is, and with the comment signs taken from its entries.
func TestEveryTypeHasASampleEntry(t *testing.T) {
	sample := read(t, "config/samples/providers-config.yaml")
	all := regexp.MustCompile(`(?m)^# (- name:|  )`).ReplaceAllString(sample, "$1")
	for name := range factories() {
		if !regexp.MustCompile(`(?m)^  type: ` + name + `$`).MatchString(all) {
			t.Errorf("no entry of type %s", name)
		}
	}
	for _, text := range []string{sample, all} {
		if err := build(t, text); err != nil {
			t.Error(err)
		}
	}
}
