package cli

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

func TestRun_IdleConnectionsLeaveOpenFilesForOtherWork(t *testing.T) {
	tier.Standard(t)
	t.Parallel()
	const limit, proxies, pages = 128, 150, 300
	r := newRunRig(t, map[string]http.HandlerFunc{"shop.test": func(http.ResponseWriter, *http.Request) {}})
	var list strings.Builder
	for n := range proxies {
		fmt.Fprintf(&list, "http://user%d:secret@%s\n", n, r.proxyAddress)
	}

	script := fmt.Sprintf(`curl -s -w '%%{http_code}\n' 'https://shop.test/[1-%d]' | grep -c 200; ls /proc/%s/fd | wc -l`, pages, epxPID)
	cmd := r.epx(t.Context(), "run", "--inspect", "--proxies", writeFile(t, r.dir, "list.txt", list.String()),
		"--probe-url", "http://probe.test/", "--site-ca-file", r.dir+"/sites.crt", "--", "sh", "-c", script)
	cmd.Args = slices.Insert(cmd.Args, 0, "sh", "-c", fmt.Sprintf(`ulimit -n %d && exec "$@"`, limit), "sh")
	cmd.Path = "/bin/sh"
	var notes strings.Builder
	cmd.Stderr = &notes
	out, err := cmd.Output()

	served, files, _ := strings.Cut(strings.TrimSpace(string(out)), "\n")
	open, _ := strconv.Atoi(files)
	if err != nil || served != strconv.Itoa(pages) || open == 0 || open > limit*7/8 || strings.Contains(notes.String(), "failed the last") {
		t.Errorf("%s pages are served, and %s of %d files are open (%v):\n%s", served, files, limit, err, &notes)
	}
}
