package forge

import (
	"debug/buildinfo"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
)

func TestASnapshotHasClientsForMacOSAndWindows(t *testing.T) {
	const name = "egress-proxies-operator_v0.0.0-snapshot"
	documents := []string{"LICENSE", "THIRD-PARTY-NOTICES", "sbom.cdx.json"}
	for client, programs := range map[string][]string{
		"darwin_amd64": {"epx", "kubectl-epx"}, "darwin_arm64": {"epx", "kubectl-epx"}, "windows_amd64": {"epx.exe"},
	} {
		dir := home(t)
		goos, goarch, _ := strings.Cut(client, "_")
		archive, sbom := name+"_"+client+".tar.gz", name+"_"+client+".cdx.json"
		if goos == "windows" {
			archive = name + "_" + client + ".zip"
			run(t, root, "unzip", "-q", "dist/release/"+archive, "-d", dir)
		} else {
			run(t, root, "tar", "-C", dir, "-xzf", "dist/release/"+archive)
		}
		dir = filepath.Join(dir, name)

		got, want := strings.Fields(run(t, dir, "ls")), slices.Concat(documents, programs)
		slices.Sort(got)
		slices.Sort(want)
		if !slices.Equal(got, want) {
			t.Fatalf("%s has %q, want %q", archive, got, want)
		}
		if sums := read(t, "dist/release/SHA256SUMS"); !strings.Contains(sums, " "+archive+"\n") || !strings.Contains(sums, " "+sbom+"\n") {
			t.Errorf("SHA256SUMS lacks %s or %s", archive, sbom)
		}

		program := filepath.Join(dir, programs[0])
		info, err := buildinfo.ReadFile(program)
		must(t, err)
		for key, value := range map[string]string{"GOOS": goos, "GOARCH": goarch} {
			if !slices.Contains(info.Settings, debug.BuildSetting{Key: key, Value: value}) {
				t.Errorf("%s was not built with %s=%s", archive, key, value)
			}
		}

		notices, err := os.ReadFile(filepath.Join(dir, "THIRD-PARTY-NOTICES"))
		must(t, err)
		for _, dependency := range info.Deps {
			if dependency.Sum != "" && !strings.Contains(string(notices), dependency.Path) {
				t.Errorf("the notices of %s lack %s", archive, dependency.Path)
			}
		}

		published, err := filepath.Abs(filepath.Join(root, "dist/release", sbom))
		must(t, err)
		run(t, root+"/hack/supply", "go", "run", ".", "verify", "-sbom", published, program)
	}
}
