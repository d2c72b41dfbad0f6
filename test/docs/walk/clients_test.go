package walk

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

const clientGuide = "docs/guides/clients.md"

// TestClientGuide_EveryClientGetsEveryPage follows each example of the guide with a fresh demo,
// because the demo's bans never end.
func TestClientGuide_EveryClientGetsEveryPage(t *testing.T) {
	root, env := readerEnvironment(t)
	const modules = "/usr/lib/python3/dist-packages/"
	require(t, "curl", "jq", "scrapy", "node", "npm", "ps", python, modules+"requests/__init__.py", modules+"httpx/__init__.py", modules+"aiohttp/__init__.py")

	clients := installClients(t)
	sections := sectionsOf(t, filepath.Join(root, clientGuide))

	// An exit gets 30 pages of the shop before it is banned. All exits get banned, except perhaps
	// the three of the list and one vendor ID for each concurrent request. Crawlee sends ten
	// requests at once, and the other clients send eight.
	const shop = 1000/30 - 11
	for _, example := range []struct {
		heading     string
		leastBlocks int
	}{
		{"curl", shop}, {"requests", shop}, {"httpx", shop}, {"aiohttp", shop}, {"curl_cffi", shop},
		{"Scrapy", shop}, {"Node", shop}, {"Crawlee", shop - 2}, {"Go", shop}, {"Java", 0},
	} {
		steps := sections[example.heading]
		delete(sections, example.heading)
		t.Run(example.heading, func(t *testing.T) {
			if len(steps) == 0 {
				t.Fatalf("%s has no such example", clientGuide)
			}

			for i := range steps {
				steps[i].limit = 10 * time.Minute // 1,000 pages can take minutes on a busy machine
			}

			switch example.heading {
			case "Java":
				require(t, "java", "javac")
			case "curl_cffi":
				steps = slices.Insert(steps, 0, useCurlCffi(t, root))
			}

			check := step{command: fmt.Sprintf(usageOfTheCrawl, example.leastBlocks), want: []string{`["127.0.81.200"]`}}
			t.Cleanup(func() { destroyLeftovers(t, root, clients.dir) })
			follow(t, root, env, clientGuide, slices.Concat([]step{{command: clients.use}}, withDemo(t, root, clientGuide, append(steps, check, asJob(t, steps)))))
			fmt.Printf("proved: %q of %s, followed word for word\n", example.heading, clientGuide)
		})
	}

	if len(sections) != len(sessionExamples) {
		t.Errorf("%s has %d examples that are not run", clientGuide, len(sections)-len(sessionExamples))
	}
}

// asJob repeats the last epx run among the steps as a job that must lose nothing. It does not
// compare the output.
func asJob(t *testing.T, steps []step) step {
	t.Helper()
	for _, st := range slices.Backward(steps) {
		if strings.Contains(st.command, "epx run ") {
			job := strings.Replace(st.command, "epx run ", "epx run --max-lost 0 --min-pages 1 ", 1)
			return step{line: st.line, limit: st.limit, command: job}
		}
	}
	t.Fatal("the example has no epx run")
	return step{}
}

// useCurlCffi returns a step that switches python3 to an installation with curl_cffi, which Debian
// lacks.
func useCurlCffi(t *testing.T, root string) step {
	t.Helper()
	install := exec.CommandContext(t.Context(), filepath.Join(root, "hack/python-env"), "curl_cffi")
	install.Stderr = os.Stderr
	prefix, err := install.Output()
	if err != nil {
		t.Fatal(err)
	}

	if len(prefix) == 0 {
		t.Skip("curl_cffi cannot be installed without micromamba")
	}

	dir := t.TempDir()
	if err := os.Symlink(filepath.Join(strings.TrimSpace(string(prefix)), "bin/python3"), filepath.Join(dir, "python3")); err != nil {
		t.Fatal(err)
	}
	return step{command: fmt.Sprintf("export PATH='%s':$PATH", dir)}
}

// usageOfTheCrawl is a command that waits until the gateway has reported a number of blocked tries.
// It then lists every site that a client has requested through the gateway.
const usageOfTheCrawl = `until sites=$(curl -sS -H "Authorization: Bearer $DISCOVERY_TOKEN" "$EGRESS_API/v1/usage?by=site" |
  jq -ce '[.usage[] | select(.connections > 0)] | select(length > 0 and (map(.results.blockedTries) | add) >= %d) | map(.key)'); do sleep 1; done
echo "$sites"`

// sectionsOf returns the steps of a page by the heading above them.
func sectionsOf(t *testing.T, path string) map[string][]step {
	t.Helper()
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}

	lines := strings.Split(string(data), "\n")
	steps, err := parse(lines)
	if err != nil {
		t.Fatal(err)
	}

	sections := map[string][]step{}
	for _, st := range steps {
		for _, line := range slices.Backward(lines[:st.line]) {
			if strings.HasPrefix(line, "##") {
				heading := strings.TrimLeft(line, "# ")
				sections[heading] = append(sections[heading], st)
				break
			}
		}
	}
	return sections
}
