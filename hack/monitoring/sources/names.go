package sources

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// Names returns the operator's metrics that text mentions, sorted and without duplicates. A
// histogram's series count as the histogram. Names that end in an underscore are prefixes, and are
// skipped, as are the parts between the colons of a recording rule's name.
func Names(text string) []string {
	var out []string
	for _, m := range name().FindAllStringSubmatchIndex(text, -1) {
		n := text[m[2]:m[3]]
		// "proxy_operator_lease_*" and "proxy_operator_lease_{a,b}" each stand for several metrics.
		if rest := text[m[1]:]; strings.HasSuffix(n, "_") || strings.HasPrefix(rest, "*") || strings.HasPrefix(rest, ":") {
			continue
		}
		out = append(out, Family(n))
	}

	slices.Sort(out)
	return slices.Compact(out)
}

// Family returns the name of the histogram that a series belongs to. It returns any other name
// unchanged.
func Family(series string) string {
	for _, suffix := range []string{"_bucket", "_sum", "_count"} {
		if base, ok := strings.CutSuffix(series, suffix); ok && strings.HasSuffix(base, "_seconds") {
			return base
		}
	}
	return series
}

// name matches a metric's name. It checks the preceding character to skip the names of recording
// rules, such as job_outcome:proxy_operator_…, which contain no real metric name.
func name() *regexp.Regexp { return regexp.MustCompile(`(?:^|[^\w:])(proxy_operator_[a-z_]+)`) }

// NamesInPages maps each metric to the Markdown files under dir that mention it. The paths are
// relative to dir.
func NamesInPages(dir string) (map[string][]string, error) {
	out := map[string][]string{}
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || filepath.Ext(path) != ".md" {
			return err
		}

		data, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		page, err := filepath.Rel(dir, path)
		for _, n := range Names(string(data)) {
			out[n] = append(out[n], page)
		}
		return err
	})
	return out, err
}
