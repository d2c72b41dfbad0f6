package standalone

import (
	"encoding/json"
	"io"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func put(t *testing.T, path, text string) {
	t.Helper()
	must(t, os.MkdirAll(filepath.Dir(path), 0o700))
	must(t, os.WriteFile(path, []byte(text), 0o600))
}

func read(t *testing.T, path string) string {
	t.Helper()
	data, err := os.ReadFile(path)
	must(t, err)
	return string(data)
}

// startIn does what a start does to the providers file and the state.
func startIn(t *testing.T, d Dir) {
	t.Helper()
	s := &supervisor{Notes: io.Discard, dir: d}
	var err error
	s.state, err = d.load()
	must(t, err)
	must(t, s.writeProviders(t.Context()))
	must(t, writeJSON(d.path(stateFile), s.state))
}

func installationIn(d Dir) string {
	return `{"installation":"a","cluster":"b","providers":"` + d.Providers() + "\"}\n"
}

// releasedFiles returns the files with paths that a release without state.Path has written into d.
// The providers file is edited.
func releasedFiles(d Dir) map[string]string {
	return map[string]string{
		providersFile: providersText(d, "    pool: [{listen: 127.80.0.1}]\n") +
			"- name: cloud # mine\n  type: hetzner\n  hetzner:\n    tokenFile: " +
			d.path(credentialsDir, "cloud.secret") + "\n    other: /etc/a\n",
		installationsFile: installationIn(d),
	}
}

func newReleasedDir(t *testing.T) Dir {
	d := Dir(filepath.Join(t.TempDir(), "old"))
	for name, text := range releasedFiles(d) {
		put(t, d.path(name), text)
	}

	for _, name := range []string{"credentials/cloud.secret", "proxies/record", "list.txt"} {
		put(t, d.path(name), "")
	}
	put(t, d.path(stateFile), `{"version": 1, "discoveryToken": "a"}`)
	put(t, d.savedImport("default", "a"),
		`{"version": 1, "file": "`+d.path("list.txt")+`", "credentialsFile": "/etc/a"}`)
	return d
}

func TestStart_UpdatesThePathsOfAMovedDirectory(t *testing.T) {
	for name, prepare := range map[string]func(from, to Dir){
		"moved before the upgrade":  func(from, to Dir) { must(t, os.Rename(string(from), string(to))) },
		"copied before the upgrade": func(from, to Dir) { must(t, os.CopyFS(string(to), os.DirFS(string(from)))) },
		"moved back": func(from, to Dir) {
			for range 2 {
				must(t, os.Rename(string(from), string(to)))
				startIn(t, to)
				from, to = to, from
			}
			must(t, os.Rename(string(from), string(to)))
		},
	} {
		from := newReleasedDir(t)
		to := from + "er"
		prepare(from, to)
		startIn(t, to)

		for file, want := range releasedFiles(to) {
			if got := read(t, to.path(file)); strings.ReplaceAll(got, `"`, "") != strings.ReplaceAll(want, `"`, "") {
				t.Errorf("%s: %s is\n%s\nwant\n%s", name, file, got, want)
			}
		}

		var saved struct{ File, CredentialsFile string }
		must(t, json.Unmarshal([]byte(read(t, to.savedImport("default", "a"))), &saved))
		if saved.File != to.path("list.txt") || saved.CredentialsFile != "/etc/a" {
			t.Errorf("%s: the saved import has %+v", name, saved)
		}
	}
}

func TestStart_KeepsAStateDirThatMayHaveInstances(t *testing.T) {
	for name, prepare := range map[string]func(from, to Dir){
		"a link to the same directory": func(from, to Dir) { must(t, os.Symlink(string(from), string(to))) },
		"an earlier release has run in the copy": func(from, to Dir) {
			must(t, os.CopyFS(string(to), os.DirFS(string(from))))
			put(t, to.path(installationsFile), installationIn(from)+installationIn(to))
		},
		"the user has chosen the stateDir": func(from, to Dir) {
			must(t, os.Rename(string(from), string(to)))
			put(t, from.path(proxiesDir, "record"), "")
		},
	} {
		from := newReleasedDir(t)
		to := from + "er"
		prepare(from, to)
		for range 2 {
			startIn(t, to)
		}

		if got := read(t, to.Providers()); got != releasedFiles(from)[providersFile] {
			t.Errorf("%s: the providers file is now\n%s", name, got)
		}
	}
}

func TestWithExit_ReplacesTheGeneratedPoolOfAnotherHost(t *testing.T) {
	// The first address is that of the default route.
	host := func(list string) (all []netip.Addr) {
		for a := range strings.FieldsSeq(list) {
			all = append(all, netip.MustParseAddr(a))
		}
		return all
	}

	pool := func(all []netip.Addr) string {
		text, _ := poolOf(all, all[0])
		return text
	}

	const cloud = "- name: cloud\n"
	for _, c := range []struct {
		name, now, rest string
		replaced        bool
	}{
		{"another server", "198.51.100.7 172.17.0.1", "", true},
		{"a laptop, with a second provider", "192.168.1.5", cloud, true},
		{"one exit is left", "10.0.0.9 203.0.113.8", "", false},
		{"the public addresses are not up yet", "10.0.0.2", "", false},
		{"the user has added an exit", "198.51.100.7", "    - listen: 192.0.2.0/28\n", false},
	} {
		file := pool(host("10.0.0.2 203.0.113.8 203.0.113.9 172.17.0.1")) + c.rest
		want := file
		if c.replaced {
			want = pool(host(c.now)) + c.rest
		}
		if got := string(withExit([]byte(file), host(c.now), host(c.now)[0])); got != want {
			t.Errorf("%s: got\n%s\nwant\n%s", c.name, got, want)
		}
	}
}

func TestWithExit_KeepsALoopbackExitThatTheUserHasEntered(t *testing.T) {
	host := netip.MustParseAddr("203.0.113.8")
	generated, _ := poolOf([]netip.Addr{host}, host)
	edited := strings.ReplaceAll(generated, host.String(), "127.0.0.31")
	if got := string(withExit([]byte(edited), []netip.Addr{host}, host)); got != edited {
		t.Errorf("the file has become\n%s", got)
	}
}
