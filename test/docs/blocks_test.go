package docs

import (
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/go-logr/logr"
	"go.yaml.in/yaml/v3"
	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/server/tokenfile"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/registry"
	"github.com/egress-proxies/egress-proxies-operator/internal/providers"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/controlplane"
)

// TestJSON checks that every JSON block is valid.
func TestJSON(t *testing.T) {
	found := 0
	for _, p := range pages(t) {
		for _, b := range p.blocks {
			if b.language != "json" {
				continue
			}
			found++
			if !json.Valid([]byte(b.text)) {
				t.Errorf("%s: this is not valid JSON", p.at(b.line))
			}
		}
	}

	if found == 0 {
		t.Fatal("no block of JSON was found")
	}
}

// TestYAML checks that every YAML block can be parsed. It also builds each provider configuration,
// loads each token file, and has a real API server validate each manifest outside foreignGroups.
func TestYAML(t *testing.T) {
	configs, tokens, manifests := 0, 0, 0
	for _, p := range pages(t) {
		for _, b := range yamlOf(p) {
			for _, doc := range documents(t, p.at(b.line), b.text) {
				switch {
				case doc["providers"] != nil:
					configs++
					if err := build(t, b.text); err != nil {
						t.Errorf("%s: %v", p.at(b.line), err)
					}
				case doc["tokens"] != nil:
					tokens++
					if err := loadTokens(t, b.text); err != nil {
						t.Errorf("%s: %v", p.at(b.line), err)
					}
				case doc["apiVersion"] != nil && doc["kind"] != nil:
					manifests++
					if err := dryRun(t, doc); err != nil {
						t.Errorf("%s: %v", p.at(b.line), err)
					}
				}
			}
		}
	}

	if configs < 4 || tokens < 1 || manifests < 4 {
		t.Fatalf("only %d configurations, %d files of tokens and %d manifests were found", configs, tokens, manifests)
	}
}

var heredoc = regexp.MustCompile(`(?ms)kubectl [^\n]*apply [^\n]*-f - *<<'?EOF'?\n(.*?)^EOF$`)

// variable matches a shell variable. In the manifests, those always stand for addresses.
var variable = regexp.MustCompile(`\$[A-Z_]+`)

// yamlOf returns the YAML blocks of a page, and the here documents that its commands pass to
// kubectl apply.
func yamlOf(p page) []block {
	var out []block
	for _, b := range p.blocks {
		switch b.language {
		case "yaml":
			out = append(out, b)
		case "sh", "bash":
			for _, m := range heredoc.FindAllStringSubmatchIndex(b.text, -1) {
				text := variable.ReplaceAllString(b.text[m[2]:m[3]], "http://127.0.0.1:8080")
				out = append(out, block{language: "yaml", line: b.line + lineAt(b.text, m[2]) - 1, text: text})
			}
		}
	}
	return out
}

// documents parses the YAML documents of a block. It leaves out those that are not mappings.
func documents(t *testing.T, at, text string) []map[string]any {
	t.Helper()
	var out []map[string]any
	for dec := yaml.NewDecoder(strings.NewReader(text)); ; {
		var doc any
		err := dec.Decode(&doc)
		if errors.Is(err, io.EOF) {
			return out
		}
		if err != nil {
			t.Errorf("%s: %v", at, err)
			return out
		}
		if m, ok := doc.(map[string]any); ok {
			out = append(out, m)
		}
	}
}

// stateDir matches the only key that names a directory which a provider creates if it is missing.
var stateDir = regexp.MustCompile(`(stateDir: ).*`)

func factories() map[string]registry.Factory {
	return providers.Factories(providers.Settings{})
}

// build creates the providers of a configuration. That opens no connection.
func build(t *testing.T, text string) error {
	t.Helper()
	_, err := registryOf(t, text)
	return err
}

func registryOf(t *testing.T, text string) (*registry.Registry, error) {
	t.Helper()
	dir := t.TempDir()
	binary := filepath.Join(dir, "egress-proxy")
	if err := os.WriteFile(binary, []byte("#!/bin/sh\n"), 0o755); err != nil {
		t.Fatal(err)
	}

	t.Setenv("PATH", dir+string(os.PathListSeparator)+os.Getenv("PATH"))
	t.Setenv("KUBECONFIG", controlplane.Kubeconfig(t))
	text = stateDir.ReplaceAllString(text, "${1}"+filepath.Join(dir, "state"))
	// The reader has to fill it in.
	text = strings.ReplaceAll(text, "sourceRanges: []", "sourceRanges: [198.19.0.7/32]")

	entries, err := registry.Parse([]byte(text), registry.Types(factories()))
	if err != nil {
		return nil, err
	}
	r, err := registry.Build(t.Context(), entries, factories(), registry.BuildOptions{
		Owner:  provider.Owner{Installation: "docs", Cluster: "docs"},
		Window: provider.Window{Clock: clock.RealClock{}, CallTimeout: 30 * time.Second, Skew: 5 * time.Second},
	})
	if err == nil {
		t.Cleanup(func() { _ = r.Close() })
	}
	return r, err
}

func loadTokens(t *testing.T, text string) error {
	t.Helper()
	path := filepath.Join(t.TempDir(), "tokens.yaml")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	_, err := tokenfile.Load(path, "", clock.RealClock{}, logr.Discard())
	return err
}
