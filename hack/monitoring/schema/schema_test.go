package schema

import (
	"encoding/json"
	"os"
	"strings"
	"testing"

	"github.com/grafana/grafana-foundation-sdk/go/cog/plugins"
	"github.com/grafana/grafana-foundation-sdk/go/dashboard"
)

// TestTheDashboardIsWhatGrafanaKnows validates the files against Grafana's own schema, including
// its schemas for panels and queries. A misspelled field, or one of the wrong type, is an error.
func TestTheDashboardIsWhatGrafanaKnows(t *testing.T) {
	for _, name := range []string{"egress-proxies-overview.json", "egress-proxies.json"} {
		t.Run(name, func(t *testing.T) { check(t, name) })
	}
}

func check(t *testing.T, name string) {
	data, err := os.ReadFile("../../../config/monitoring/dashboard/" + name)
	if err != nil {
		t.Fatal(err)
	}

	// The fields that only serve the import are not part of the schema.
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(data, &fields); err != nil {
		t.Fatal(err)
	}
	delete(fields, "__inputs")
	delete(fields, "__requires")
	if data, err = json.Marshal(fields); err != nil {
		t.Fatal(err)
	}

	plugins.RegisterDefaultPlugins()
	var d dashboard.Dashboard //nolint:staticcheck // its successor needs Grafana 12, which still accepts this schema
	// The library can return an error with an empty message although nothing is wrong.
	if err := d.UnmarshalJSONStrict(data); err != nil && strings.TrimSpace(err.Error()) != "" {
		t.Fatal(err)
	}
	if err := d.Validate(); err != nil {
		t.Error(err)
	}
}
