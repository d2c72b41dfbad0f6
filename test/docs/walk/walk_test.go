package walk

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/controlplane/assets"
)

// python is Debian's interpreter, for which Debian's Python packages are installed.
const python = "/usr/bin/python3"

// pages are the pages that TestWalk follows. needs has the programs and files that a page requires
// besides Go, make and git. also has commands that test the examples of other pages. They run at
// the end of the page, while everything that it has started is still running.
var pages = []struct {
	path  string
	needs []string
	also  []string
}{
	{"docs/getting-started/quickstart.md", []string{"curl"}, nil},
	{
		"docs/getting-started/kubernetes.md",
		[]string{"curl", "jq", python, "/usr/lib/python3/dist-packages/requests/__init__.py"},
		[]string{python + " docs/examples/run_api_md.py"},
	},
	{"docs/guides/pools.md", []string{"curl"}, nil},
	{"docs/guides/vendors.md", []string{"curl"}, nil},
	{"docs/guides/agents.md", []string{"curl"}, nil},
	{"docs/guides/costs.md", []string{"curl"}, nil},
	{"docs/guides/diagnose.md", []string{"curl"}, nil},
	{"docs/guides/unattended.md", []string{"jq", "scrapy"}, nil},
	{"docs/guides/inspection.md", []string{"curl"}, nil},
	{"docs/guides/rates.md", []string{"curl"}, nil},
	{"docs/guides/scrapy.md", []string{"jq", "scrapy", python, "/usr/lib/python3/dist-packages/wheel/__init__.py"}, nil},
}

// TestWalk follows the pages one after the other. Whatever a page has started is stopped before the
// next page begins.
func TestWalk(t *testing.T) {
	root, env := readerEnvironment(t)
	env = withDebianPython(t, env)
	for _, page := range pages {
		t.Run(filepath.Base(page.path), func(t *testing.T) {
			require(t, page.needs...)
			steps, err := stepsOf(filepath.Join(root, page.path))
			if err != nil {
				t.Fatal(err)
			}
			if len(steps) < 2 {
				t.Fatalf("%s has only %d steps to follow", page.path, len(steps))
			}

			for _, command := range page.also {
				steps = append(steps, step{command: command})
			}
			steps = withDemo(t, root, page.path, steps)

			temporary := t.TempDir()
			t.Cleanup(func() { destroyLeftovers(t, root, temporary) })
			follow(t, root, append(slices.Clone(env), "TMPDIR="+temporary), page.path, steps)
			fmt.Printf("proved: %d commands of %s, followed word for word\n", len(steps)-len(page.also), page.path)
		})
	}
}

// withDebianPython makes python3 the interpreter that has Debian's Scrapy and build tools, and has
// pip use those instead of an index.
func withDebianPython(t *testing.T, env []string) []string {
	t.Helper()
	dir := t.TempDir()
	// This is a script and not a symbolic link. With a link, the virtual environment that a guide
	// leaves in dist would point into this directory, and fail the next run.
	script := "#!/bin/sh\nexec " + python + ` "$@"` + "\n"
	if err := os.WriteFile(filepath.Join(dir, "python3"), []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}

	for i, v := range env {
		if path, ok := strings.CutPrefix(v, "PATH="); ok {
			env[i] = "PATH=" + dir + string(os.PathListSeparator) + path
		}
	}
	// pip inverts the second variable, so 0 turns isolation off.
	return append(env, "PIP_NO_INDEX=1", "PIP_NO_BUILD_ISOLATION=0")
}

// destroyLeftovers stops a detached epx that a page left in a temporary directory, because a step
// failed.
func destroyLeftovers(t *testing.T, root, temporary string) {
	left, _ := filepath.Glob(filepath.Join(temporary, "*", "epx.json"))
	for _, state := range left {
		out, err := exec.Command(filepath.Join(root, "bin/epx"), "down", "--destroy", "--data-dir", filepath.Dir(state)).CombinedOutput()
		t.Errorf("the page left epx running; destroying it: %v\n%s", err, out)
	}
}

// repositoryRoot skips the test outside make test-docs, and otherwise returns the repository's directory.
func repositoryRoot(t *testing.T) string {
	t.Helper()
	if os.Getenv("WALK") != "1" {
		t.Skip("WALK is not 1: make test-docs follows the pages")
	}

	root, err := filepath.Abs("../../..")
	if err != nil {
		t.Fatal(err)
	}
	return root
}

// readerEnvironment is like repositoryRoot, and also returns the environment in which a reader runs
// the commands.
func readerEnvironment(t *testing.T) (root string, env []string) {
	t.Helper()
	root = repositoryRoot(t)

	kubectl, err := assets.EnsureKubectl(t.Context(), os.Stderr)
	if err != nil {
		t.Fatal(err)
	}
	return root, environment(t, kubectl+string(os.PathListSeparator)+filepath.Join(root, "bin"))
}

// require skips the test, or fails it in CI, if a program or file is missing.
func require(t *testing.T, needs ...string) {
	t.Helper()
	for _, need := range needs {
		if err := checkInstalled(need); err != nil {
			if os.Getenv("REQUIRE_WALK_PROGRAMS") == "1" {
				t.Fatal("REQUIRE_WALK_PROGRAMS is 1, and something is missing: ", err)
			}
			t.Skip("hack/install docs installs what is missing: ", err)
		}
	}
}

func follow(t *testing.T, root string, env []string, page string, steps []step) {
	t.Helper()
	var sh *shell
	for _, st := range steps {
		if st.stays != "" {
			if err := terminal(t, root, env, st); err != nil {
				t.Fatalf("%s:%d: %s: %v", page, st.line, st.command, err)
			}
			continue
		}

		if sh == nil {
			sh = newShell(t, root, env)
		}
		st.check(t, sh, page)
	}
}

// check runs the step's command, and compares its output with the page.
func (st step) check(t *testing.T, sh *shell, page string) {
	t.Helper()
	page = cmp.Or(st.page, page)

	got, err := sh.runFor(t.Context(), st.command, cmp.Or(st.limit, commandTimeout))
	if err != nil {
		t.Fatalf("%s:%d: %s: %v\n%s", page, st.line, st.command, err, strings.Join(got, "\n"))
	}

	if st.want == nil {
		return
	}
	if strings.Contains(st.command, "epx run") && !slices.ContainsFunc(st.want, isNote) {
		got = withoutNotes(got)
	}
	if err := st.exits.match(st.want, got); err != nil {
		t.Fatalf("%s:%d: %s: %v", page, st.line, st.command, err)
	}
}

func isNote(line string) bool { return strings.HasPrefix(line, "epx: ") }

// withoutNotes removes the lines of epx, with the remedies below them. Those are indented, but so
// are the counts of uniq -c.
func withoutNotes(lines []string) (kept []string) {
	remedy := regexp.MustCompile(`^ {5,}[^ \d]`)
	inNote := false
	for _, line := range lines {
		if inNote = isNote(line) || inNote && remedy.MatchString(line); !inNote {
			kept = append(kept, line)
		}
	}
	return kept
}

// environment returns a reader's environment. It puts the list of directories at the start of PATH.
// It removes the variables that could lead to another cluster, or could send requests for this
// machine through a proxy.
func environment(t *testing.T, directories string) []string {
	var env []string
	for _, v := range os.Environ() {
		name, _, _ := strings.Cut(v, "=")
		switch strings.ToUpper(name) {
		case "KUBECONFIG", "HTTP_PROXY", "ALL_PROXY", "NO_PROXY", "PATH", "DISCOVERY_TOKEN", "EGRESS_API", "EGRESS_GATEWAY", "MAKEFLAGS", "MAKELEVEL", "DEMO", "EPX_DATA_DIR":
		default:
			env = append(env, v)
		}
	}

	env = append(env, "XDG_STATE_HOME="+t.TempDir()) // It has the records of epx run.
	return append(env, "PATH="+directories+string(os.PathListSeparator)+os.Getenv("PATH"), "NO_PROXY=localhost,127.0.0.0/8", "no_proxy=localhost,127.0.0.1")
}

// checkInstalled returns an error if need is missing. It is the absolute path of a file, or the
// name of a program in the PATH.
func checkInstalled(need string) error {
	if filepath.IsAbs(need) {
		_, err := os.Stat(need)
		return err
	}
	_, err := exec.LookPath(need)
	return err
}
