//go:build unix

package cli

import (
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/run/summary"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/sitememory"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/store"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/store/file"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

const blockPage = "<html><title>No robots</title>Go away.</html>"

// jobs runs the job named shop, whose state lasts for the whole test.
type jobs struct {
	*runRig
	t     *testing.T
	state string
}

// newJobs serves shop.test, and one-try.test, which forbids everything with a compressed page.
func newJobs(t *testing.T) *jobs {
	tier.Standard(t)
	t.Parallel()
	j := &jobs{t: t, state: t.TempDir(), runRig: newRunRig(t, map[string]http.HandlerFunc{
		"shop.test": func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, "the page ", r.URL.Path) },
		"one-try.test": func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Encoding", "gzip")
			w.WriteHeader(http.StatusForbidden)
			body := gzip.NewWriter(w)
			io.WriteString(body, blockPage)
			body.Close()
		},
	})}
	j.env = []string{"XDG_STATE_HOME=" + j.state}
	return j
}

func (j *jobs) flags(more ...string) []string {
	return slices.Concat(j.inputs, []string{"--attr", "plan=free", "--job", "shop"}, more)
}

func (j *jobs) crawl(pages int, flags ...string) finishedRun {
	return j.run(j.t, fmt.Sprintf("curl -s 'https://shop.test/[1-%d]' >/dev/null", pages), j.flags(flags...)...)
}

func (j *jobs) path(names ...string) string {
	return filepath.Join(j.state, "epx-jobs", "shop", filepath.Join(names...))
}

// command returns the output and the exit code of epx.
func (j *jobs) command(args ...string) (string, int) {
	cmd := j.epx(j.t.Context(), args...)
	out, _ := cmd.CombinedOutput()
	return string(out), cmd.ProcessState.ExitCode()
}

func (j *jobs) runs() (runs []summary.Document) {
	out, _ := j.epx(j.t.Context(), "get", "runs", "shop", "-o", "json").Output()
	json.Unmarshal(out, &runs) // The job may not exist yet.
	return runs
}

func wantRun(t *testing.T, got finishedRun, code int, notes ...string) {
	t.Helper()
	for _, note := range append(notes, "") {
		if got.ExitCode != code || !strings.Contains(got.notes, note) {
			t.Fatalf("got %v\nwant the exit code %d and %q", got, code, note)
		}
	}
}

func TestJob_ComparesARunWithItsGoodOnesAndPostsAFailure(t *testing.T) {
	j, posts := newJobs(t), make(chan string, 10)
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		posts <- string(body)
	}))
	defer receiver.Close()
	j.env = append(j.env, "EGRESS_NOTIFY_URL="+receiver.URL+"/secret")

	wantRun(t, j.crawl(10, "--min-pages", "80%"), 0, "the job shop has no good run to compare with yet")
	wantRun(t, j.crawl(7, "--min-pages", "80%"), exit.TooManyLost, "--min-pages is 80% of the job's median of 10")
	wantRun(t, j.crawl(8, "--min-pages", "80%"), 0, "(and the median of 1 good run): 8 pages (10), 0 lost (0), 0 rejections (0)")

	if len(posts) != 1 {
		t.Fatalf("got %d posts, want one for the failed run", len(posts))
	}
	if post := <-posts; !strings.Contains(post, "The job shop has failed with the outcome too_few_pages and exit code 5") ||
		!strings.Contains(post, "7 pages (10)") || strings.Contains(post, "shop.test") {
		t.Errorf("the post is %s", post)
	}
	table, _ := j.command("get", "runs")
	if rows := strings.Split(strings.Join(strings.Fields(table), " "), "shop "); len(rows) != 4 ||
		!strings.Contains(rows[2], " too_few_pages 7 0 0 ") {
		t.Errorf("epx get runs prints\n%s", table)
	}
}

// start runs a script until end is called, which closes its input. It returns once the script has
// printed a line.
func (j *jobs) start(script string) (run *exec.Cmd, end func() error) {
	input, writer, err := os.Pipe()
	if err != nil {
		j.t.Fatal(err)
	}
	defer input.Close()
	j.t.Cleanup(func() { writer.Close() })

	run = j.epx(j.t.Context(), slices.Concat([]string{"run", "--inspect"}, j.flags(), []string{"--", "sh", "-c", script})...)
	run.Stdin = input
	output, err := run.StdoutPipe()
	if err == nil {
		err = run.Start()
	}
	if err == nil {
		_, err = fmt.Fscanln(output, new(string))
	}
	if err != nil {
		j.t.Fatal("the run has not started: ", err)
	}
	return run, writer.Close
}

func (j *jobs) awaitOutcome(want summary.Outcome) {
	eventually.True(j.t, "the run being listed as "+string(want), func() bool {
		runs := j.runs()
		return len(runs) == 1 && runs[0].Outcome == want
	})
}

func TestJob_RefusesASecondRunAndListsAKilledOne(t *testing.T) {
	j := newJobs(t)
	// The SIGTERM after the death of epx reaches only the script, and not the crawler that it has started.
	first, endCrawler := j.start(`exec 3<&0; sh -c 'echo started; exec cat' <&3 & wait`)
	j.awaitOutcome(summary.Running)

	wantRun(t, j.crawl(1), exit.JobRunning, "the job shop is still running")
	if out, code := j.command("delete", "job", "shop"); code != exit.JobRunning {
		t.Errorf("deleting a running job exits with %d: %s", code, out)
	}

	first.Process.Signal(syscall.SIGKILL)
	first.Wait()
	wantRun(t, j.crawl(1), exit.JobRunning, "the job shop is still running")

	endCrawler()
	j.awaitOutcome(summary.Killed)
	wantRun(t, j.crawl(1), 0, "the job's previous run was killed")

	_, deleted := j.command("delete", "job", "shop")
	if _, listed := j.command("get", "runs", "shop"); deleted != 0 || listed != exit.NotFound {
		t.Errorf("the deletion exits with %d, and the listing then with %d", deleted, listed)
	}
}

func TestJob_IsNotHeldByADaemonOfAFinishedRun(t *testing.T) {
	j := newJobs(t)
	first, _ := j.start(`exec 3<&0; cat <&3 >/dev/null 2>&1 & echo started`)
	first.Wait()

	wantRun(t, j.crawl(1), 0)
}

func TestJob_KeepsEvidenceForItsOwnerOnly(t *testing.T) {
	j := newJobs(t)
	if err := os.MkdirAll(j.path(), 0o755); err != nil {
		t.Fatal(err)
	}

	got := j.run(t, "curl -s 'https://one-try.test/[1-3]?key=secret' https://dead.test/; exit 0", j.flags("--wait", "1s")...)

	kept := got.Job.RejectedResponses
	if len(kept) != 1 || got.Counts.Rejections != 3 || got.Counts.VendorErrors == 0 {
		t.Fatalf("got %v", got)
	}
	wantRun(t, got, 0, "the first rejection of one-try.test (403) is in "+kept[0].File, "got an error from a proxy")
	if body, err := os.ReadFile(kept[0].File); string(body) != blockPage {
		t.Errorf("the file has %q (%v)", body, err)
	}
	if runs := j.runs(); len(runs) != 1 || runs[0].Lost.URLs[0].URL != "https://one-try.test/1?key=secret" {
		t.Errorf("the runs are %+v", runs)
	}
	filepath.Walk(j.path(), func(path string, info fs.FileInfo, err error) error {
		if err != nil || info.Mode()&0o077 != 0 {
			t.Errorf("%s is open to others (%v)", path, err)
		}
		return nil
	})
}

// rememberRate gives the job a rate of two requests a second at shop.test.
func (j *jobs) rememberRate() {
	t, earlier := j.t, &sitememory.Memory{}
	earlier.Loaded()
	key := site.NewIndex([]*site.Spec{{Namespace: "default", Name: "ours", Hosts: []string{"shop.test"}}}).Find("default", "shop.test").Key
	earlier.SetRate(gatewayapi.Crawl{Namespace: "default", Site: key, Principal: "default"}, "shop.test",
		&gatewayapi.LearnedRate{PerExit: 2, Window: 1000}, time.Now().Add(-24*time.Hour))
	s := file.New(j.path("memory.db"))
	_, err := s.Load(t.Context(), func([]store.Entry) {})
	if err := errors.Join(err, s.Write(t.Context(), store.Batch{Entries: earlier.Changes(true, time.Now()), Epoch: "a"}), s.Close()); err != nil {
		t.Fatal(err)
	}
}

func TestJob_StartsFromItsMemoryAndSavesWhatHasChanged(t *testing.T) {
	j := newJobs(t)
	j.rememberRate()

	wantRun(t, j.crawl(40), 0, "the job had remembered a rate of 120/m for each exit at shop.test")

	if got := j.crawl(1); strings.Contains(got.notes, "had remembered") {
		t.Errorf("the site has no limit any more, but the next run says\n%s", got.notes)
	}
}

func TestJob_KeepsThirtyRunsAndTheResponsesOfFive(t *testing.T) {
	j := newJobs(t)
	for day := 1; day <= 31; day++ {
		name := fmt.Sprintf("202001%02dT030000.000Z", day)
		if err := os.MkdirAll(j.path("runs", name), 0o700); err != nil {
			t.Fatal(err)
		}
		writeFile(t, j.path("runs"), name+".json",
			fmt.Sprintf(`{"version":1,"outcome":"succeeded","inspected":true,"job":{"countedPages":%d}}`, day))
	}

	wantRun(t, j.crawl(1), 0, "1 page (16)")

	directories, _ := filepath.Glob(j.path("runs", "*Z"))
	if runs := j.runs(); len(runs) != 30 || runs[0].Job.CountedPages != 3 || len(directories) != 4 {
		t.Errorf("got %d runs, and the responses %q of earlier ones", len(runs), directories)
	}
}

func TestJob_BrokenStateCostsAWarningAndNoCrawl(t *testing.T) {
	t.Parallel()
	const script = "curl -s https://shop.test/1"
	for name, c := range map[string]struct {
		warning string
		// files has the content of each. limits is a command that the shell runs before epx.
		files  map[string]string
		limits string
	}{
		"damaged memory":  {warning: "may have forgotten its sites", files: map[string]string{"shop/memory.db": strings.Repeat("x", 40_000)}},
		"damaged summary": {warning: "is damaged", files: map[string]string{"shop/runs/20200101T030000.000Z.json": `{"version":1,"ou`}},
		"later summary":   {warning: "later version", files: map[string]string{"shop/runs/20200101T030000.000Z.json": `{"version":2}`}},
		// Permissions would not stop root.
		"not writable": {warning: "cannot record this run", files: map[string]string{"shop": ""}},
		"full disk":    {warning: "cannot save what it has learned", limits: "trap '' XFSZ; ulimit -f 1;"},
	} {
		t.Run(name, func(t *testing.T) {
			j := newJobs(t)
			for name, content := range c.files {
				path := filepath.Join(j.state, "epx-jobs", name)
				if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
					t.Fatal(err)
				}
				writeFile(t, filepath.Dir(path), filepath.Base(path), content)
			}

			// Without inspection, epx itself needs no file.
			cmd := j.epx(t.Context(), slices.Concat([]string{"run"}, j.flags(), []string{"--", "sh", "-c", script + " -k"})...)
			cmd.Path, cmd.Args = "/bin/sh", append([]string{"sh", "-c", c.limits + `exec "$@"`, "sh"}, cmd.Args...)
			out, err := cmd.CombinedOutput()

			if err != nil || !strings.Contains(string(out), "the page /1") ||
				!strings.Contains(string(out), "epx: warning: the job shop") || !strings.Contains(string(out), c.warning) {
				t.Errorf("epx has ended with %v:\n%s", err, out)
			}
		})
	}
}

func TestJob_RejectsBadFlags(t *testing.T) {
	for flags, want := range map[string]string{
		"--job ../other":                       "a job's name has",
		"--job=":                               "a job's name has",
		"--inspect --min-pages 80%":            "needs --job",
		"--job a --inspect --min-pages 101%":   "from 0% to 100%",
		"--job a --notify-url hooks.test/s3cr": "must be a URL",
	} {
		code, _, notes := offline(t, "", strings.Fields("run "+flags+" -- true")...)
		if code != exit.Invalid || !strings.Contains(notes, want) || strings.Contains(notes, "s3cr") {
			t.Errorf("%s exits with %d: %s", flags, code, notes)
		}
	}
}
