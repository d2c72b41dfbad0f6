// Package licences identifies each module's licence, checks that this project allows it, and
// collects the notices to redistribute.
package licences

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/google/licensecheck"

	"github.com/egress-proxies/egress-proxies-operator/hack/supply/shipped"
)

// leastCoverage is the percentage of a licence file that must match known licences. The rest
// usually names the copyright holders, and lists which files belong to whom.
const leastCoverage = 75

// allowed returns the SPDX identifiers of the licences whose code may become part of programs under
// Apache-2.0. They all require only that their text is distributed with the programs.
func allowed() []string {
	return []string{"Apache-2.0", "BSD-2-Clause", "BSD-3-Clause", "ISC", "MIT"}
}

// Found holds the licences that were identified for one module.
type Found struct {
	shipped.LicenceFiles
	IDs []string // SPDX, sorted
}

// Expression returns the combined licences as an SPDX expression.
func (f Found) Expression() string { return strings.Join(f.IDs, " AND ") }

// Find identifies the licences of the modules. The error names each module whose licence is unknown
// or not allowed, and that licence. The SPDX identifiers in also are allowed too.
func Find(modules []shipped.LicenceFiles, also ...string) ([]Found, error) {
	var out []Found
	var errs []error
	for _, m := range modules {
		f := Found{LicenceFiles: m}
		if len(m.Licences) == 0 {
			errs = append(errs, fmt.Errorf("%s: no licence: there is no such file beside its packages", m.Module))
		}
		for _, file := range m.Licences {
			ids, err := identify(file, also)
			if err != nil {
				errs = append(errs, fmt.Errorf("%s: %s: %w", m.Module, filepath.Base(file), err))
			}
			f.IDs = append(f.IDs, ids...)
		}

		slices.Sort(f.IDs)
		f.IDs = slices.Compact(f.IDs)
		out = append(out, f)
	}
	return out, errors.Join(errs...)
}

// identify returns the SPDX identifiers of the licences in one file.
func identify(file string, also []string) ([]string, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}

	seen := licensecheck.Scan(text)
	var ids, rejected []string
	for _, m := range seen.Match {
		switch {
		case m.IsURL: // a link to a licence does not count as its text
		case slices.Contains(allowed(), m.ID), slices.Contains(also, m.ID):
			ids = append(ids, m.ID)
		default:
			rejected = append(rejected, m.ID)
		}
	}

	switch {
	case len(rejected) > 0:
		return ids, fmt.Errorf("licence %s, which is none of %s", strings.Join(rejected, ", "), strings.Join(allowed(), ", "))
	case len(ids) == 0 || seen.Percent < leastCoverage:
		return ids, fmt.Errorf("unknown licence: %.0f %% of it is known (%s), wanted are %d %%", seen.Percent, strings.Join(ids, ", "), leastCoverage)
	}
	return ids, nil
}
