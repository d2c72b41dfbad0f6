package forge

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"
)

const root = "../.."

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func read(t *testing.T, name string) string {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(root, name))
	must(t, err)
	return string(data)
}

type step struct {
	Uses, Run string
	With      map[string]any
}

type job struct {
	Permissions    map[string]string
	TimeoutMinutes int `json:"timeout-minutes"`
	Container      struct{ Image string }
	Strategy       struct{ Matrix struct{ Targets []string } }
	Steps          []step
}

type workflow struct {
	On          map[string]any
	Permissions map[string]string
	Jobs        map[string]job
}

// workflows returns all workflows by file name.
func workflows(t *testing.T) map[string]workflow {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(root, ".github/workflows/*"))
	must(t, err)

	out := map[string]workflow{}
	for _, f := range files {
		data, err := os.ReadFile(f)
		must(t, err)
		var w workflow
		must(t, yaml.Unmarshal(data, &w))
		out[filepath.Base(f)] = w
	}

	if len(out) == 0 {
		t.Fatal("no workflows")
	}
	return out
}

func TestWorkflowsHaveTheLeastRights(t *testing.T) {
	// These are the only permissions that a job may have beyond reading.
	more := map[string][]string{"release.yml publish": {"attestations", "contents", "id-token", "packages"}}
	pinned := regexp.MustCompile(`^[a-z0-9-]+/[a-z0-9-]+@v[0-9]+$`)

	for file, w := range workflows(t) {
		if len(w.Permissions) != 1 || w.Permissions["contents"] != "read" {
			t.Errorf("%s: permissions %v, want contents: read alone", file, w.Permissions)
		}
		if _, ok := w.On["pull_request_target"]; ok {
			t.Errorf("%s runs code of strangers with rights", file)
		}

		for name, j := range w.Jobs {
			for right := range j.Permissions {
				if !slices.Contains(more[file+" "+name], right) {
					t.Errorf("%s, job %s: right %s", file, name, right)
				}
			}
			if j.TimeoutMinutes < 1 || j.TimeoutMinutes > 90 {
				t.Errorf("%s, job %s: timeout-minutes %d", file, name, j.TimeoutMinutes)
			}

			for _, s := range j.Steps {
				if s.Uses != "" && !pinned.MatchString(s.Uses) {
					t.Errorf("%s, job %s: %s is not pinned by its major version", file, name, s.Uses)
				}
				if strings.HasPrefix(s.Uses, "actions/checkout@") && s.With["persist-credentials"] != false {
					t.Errorf("%s, job %s: the token stays in the folder", file, name)
				}
				if strings.Contains(s.Run, "${{ github.") {
					t.Errorf("%s, job %s: %q takes in what others name: use an environment variable", file, name, s.Run)
				}
				if made := targets(s.Run); len(j.Permissions) > 0 && len(made) > 0 && !slices.Equal(made, []string{"push"}) {
					t.Errorf("%s, job %s: make %q with the right to publish", file, name, made)
				}
			}
		}
	}
}

var target = regexp.MustCompile(`\bmake((?: +[a-z0-9-]+\b)+)`)

// targets returns the targets of the make commands in a script.
func targets(line string) (out []string) {
	for _, m := range target.FindAllStringSubmatch(line, -1) {
		out = append(out, strings.Fields(m[1])...)
	}
	return out
}

func TestWorkflowsRunWhatCIRuns(t *testing.T) {
	scripts := map[string]string{}
	for file, w := range workflows(t) {
		for _, j := range w.Jobs {
			for _, s := range j.Steps {
				scripts[file] += s.Run + "\n"
			}
		}

		for _, x := range targets(scripts[file]) {
			if !strings.Contains(read(t, "Makefile"), "\n"+x+":") {
				t.Errorf("%s: make %s, which is no target", file, x)
			}
		}
	}

	for file, want := range map[string]string{"ci.yml": "\n.ci/run\n", "nightly.yml": "\nCI_FULL=1 .ci/run ${{ matrix.targets }}\n"} {
		if !strings.Contains(scripts[file], want) {
			t.Errorf("%s does not run %q", file, strings.TrimSpace(want))
		}
	}
}

func TestNightly_RunsEachSlowTargetInOneJob(t *testing.T) {
	makefile := read(t, "Makefile")
	slow := strings.Fields(regexp.MustCompile(`(?m)^ALL_PARTS := (.+)`).FindStringSubmatch(makefile)[1])
	for _, m := range regexp.MustCompile(`(?m)^(bench[a-z-]*|fuzz|soak):`).FindAllStringSubmatch(makefile, -1) {
		slow = append(slow, m[1])
	}

	jobs := map[string]int{}
	for _, line := range workflows(t)["nightly.yml"].Jobs["full"].Strategy.Matrix.Targets {
		for name := range strings.FieldsSeq(line) {
			jobs[name]++
		}
	}

	for _, name := range slow {
		if jobs[name] != 1 {
			t.Errorf("%d nightly jobs run make %s, want 1", jobs[name], name)
		}
	}
}

// Without arguments, hack/install asks for packages that Ubuntu, the system of the runners, lacks.
func TestWorkflows_InstallAllPackagesOnlyInDebian12(t *testing.T) {
	for file, w := range workflows(t) {
		for name, j := range w.Jobs {
			installsAll := slices.ContainsFunc(j.Steps, func(s step) bool { return strings.Contains(s.Run, "CI_FULL=1") })
			if installsAll && !strings.HasSuffix(j.Container.Image, ":bookworm") {
				t.Errorf("%s, job %s: the container's image is %q, want one of Debian 12 (bookworm)", file, name, j.Container.Image)
			}
		}
	}
}

func TestEveryModuleIsKeptUpToDate(t *testing.T) {
	var modules []string
	must(t, filepath.WalkDir(root, func(p string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() && slices.Contains([]string{".git", "dist", "bin", "testdata", "node_modules"}, d.Name()) {
			return fs.SkipDir
		}
		if d.Name() == "go.mod" {
			rel, err := filepath.Rel(root, filepath.Dir(p))
			modules = append(modules, strings.TrimSuffix("/"+filepath.ToSlash(rel), "."))
			return err
		}
		return nil
	}))

	var config struct {
		Updates []struct {
			Ecosystem   string `json:"package-ecosystem"`
			Directory   string
			Directories []string
		}
	}
	must(t, yaml.Unmarshal([]byte(read(t, ".github/dependabot.yml")), &config))
	kept := map[string][]string{}
	for _, u := range config.Updates {
		kept[u.Ecosystem] = slices.Concat(kept[u.Ecosystem], u.Directories)
		if u.Directory != "" {
			kept[u.Ecosystem] = append(kept[u.Ecosystem], u.Directory)
		}
	}

	slices.Sort(modules)
	slices.Sort(kept["gomod"])
	if len(modules) < 2 || !slices.Equal(modules, kept["gomod"]) {
		t.Errorf("dependabot looks after %q; there is go.mod in %q", kept["gomod"], modules)
	}
	if !slices.Equal(kept["github-actions"], []string{"/"}) {
		t.Errorf("actions: %q", kept["github-actions"])
	}
}
