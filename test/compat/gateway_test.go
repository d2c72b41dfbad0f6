package compat

import (
	"bytes"
	"io"
	"regexp"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/egressgateway"
)

func gatewayFlags(*testing.T) []string {
	var help bytes.Buffer
	egressgateway.Run([]string{"--help"}, &help, io.Discard)
	return flagsIn(help.String())
}

// gatewayNames lists the names in the gateway's reference pages. Their table of metrics is
// generated. The other tables are not, so a key, code or header counts only if the source has it
// too. The gateway's own tests check what each name does.
func gatewayNames(t *testing.T) (out []string) {
	const reference = "docs/reference/gateway/*.md"
	code := source(t, "internal/dataplane") + source(t, "internal/crawl/message") + source(t, "internal/crawl/gatewayapi") +
		source(t, "internal/crawl/runapi")
	add := func(kind, name string) {
		// A struct tag does not count.
		if regexp.MustCompile(`[^:]"` + regexp.QuoteMeta(name) + `[":]`).MatchString(code) {
			out = append(out, kind+" "+name)
		}
	}

	for _, m := range matches(t, reference, "(?m)^\\| (?:Any other key, or )?`([a-z]+\\.?)(?:KEY)?` \\|") {
		add("user name key", m[1])
	}
	for _, m := range matches(t, reference, "`(inspect|mirror|cache|pin/|run/)(?:NAMESPACE/NAME|ID)?`") {
		add("user name word", m[1])
	}

	for _, row := range matches(t, reference, `(?m)^\| ([0-9, ]+) \|([^|]+)\|`) {
		for status := range strings.SplitSeq(row[1], ", ") {
			for _, name := range regexp.MustCompile(`\w+`).FindAllString(row[2], -1) {
				add("response "+status, name)
			}
		}
	}

	for _, m := range matches(t, reference, "`([A-Z][a-z]*(?:-[A-Z][a-z]+)+)`") {
		add("header", m[1])
	}

	for _, m := range matches(t, reference, "(?m)^\\| `(egress_gateway_\\w+)` \\|") {
		out = append(out, "metric "+m[1])
	}
	return out
}
