package walk

import (
	"errors"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// lettered matches a line of output that names an address by a letter, such as 127.0.81.A.
var lettered = regexp.MustCompile(`^((?:\d+\.){3})[A-Z]$`)

// exits maps each address that a block's commands have printed to its name on the page.
type exits map[string]string

// match compares output with the page. If they agree, it remembers the addresses that got a name.
func (e exits) match(want, got []string) error {
	seen := exits{}
	maps.Copy(seen, e)

	got = slices.Clone(got)
	for i := range min(len(want), len(got)) {
		m := lettered.FindStringSubmatch(want[i])
		if m == nil || !strings.HasPrefix(got[i], m[1]) {
			continue
		}
		if seen[got[i]] == "" && !slices.Contains(slices.Collect(maps.Values(seen)), want[i]) {
			seen[got[i]] = want[i]
		}
		if name := seen[got[i]]; name != "" {
			got[i] = name
		}
	}

	if why := differs(want, got); why != "" {
		return errors.New(why)
	}
	if e != nil {
		maps.Copy(e, seen)
	}
	return nil
}

func TestExits_LettersStandForDistinctAddresses(t *testing.T) {
	for _, tc := range []struct {
		want, got string
		same      bool
	}{
		{"10.0.0.A 10.0.0.A 10.0.0.B", "10.0.0.7 10.0.0.7 10.0.0.1", true},
		{"10.0.0.A 10.0.0.A", "10.0.0.7 10.0.0.1", false},
		{"10.0.0.A 10.0.0.B", "10.0.0.7 10.0.0.7", false},
		{"10.0.0.A", "127.0.0.1", false},
		{"10.0.0.A 10.0.0.B", "10.0.0.7", false},
	} {
		if err := (exits{}).match(strings.Fields(tc.want), strings.Fields(tc.got)); (err == nil) != tc.same {
			t.Errorf("%q and %q: %v", tc.want, tc.got, err)
		}
	}
}

func TestExits_LettersLastForOneBlock(t *testing.T) {
	const block = "<!-- walk -->\n```console\n$ a\n10.0.0.A\n$ b\n10.0.0.B\n```\n"
	steps, err := parse(strings.Split(block+block, "\n"))
	if err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct {
		step int
		got  string
		same bool
	}{{0, "10.0.0.1", true}, {1, "10.0.0.1", false}, {1, "10.0.0.2", true}, {2, "10.0.0.2", true}} {
		st := steps[tc.step]
		if err := st.exits.match(st.want, []string{tc.got}); (err == nil) != tc.same {
			t.Errorf("step %d printed %s: %v", tc.step, tc.got, err)
		}
	}
}
