package walk

import (
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
)

// pagesBeforeStop is how many pages the site serves before a crawl is stopped.
const pagesBeforeStop = 24

// stop is a way to end a crawl of testdata/stopped.
type stop struct {
	name, flags string
	// signal is sent after pagesBeforeStop, unless it is 0.
	signal  syscall.Signal
	toGroup bool
	// laterPages responds after pagesBeforeStop, unless it is nil.
	laterPages http.HandlerFunc
	// exitCode is that of epx, if it stops the crawl itself.
	exitCode int
}

var stops = []stop{
	{name: "SIGTERM to epx", signal: syscall.SIGTERM},
	{name: "SIGTERM to the group", signal: syscall.SIGTERM, toGroup: true},
	{name: "Ctrl-C", signal: syscall.SIGINT, toGroup: true},
	{name: "SIGKILL to epx", signal: syscall.SIGKILL},
	{name: "a spent budget", flags: "--budget 2MB", exitCode: 7, laterPages: func(w http.ResponseWriter, _ *http.Request) {
		io.WriteString(w, strings.Repeat("A long page. ", 20_000))
	}},
	{name: "giving up", flags: "--give-up-after 2s", exitCode: 6, laterPages: func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "The site is down.", http.StatusServiceUnavailable)
	}},
}

func TestStops_ScrapyBehindAScriptStoresAllItems(t *testing.T) {
	r, isInside := newPublicRig(t, currentPython, "setsid")
	if !isInside {
		return
	}

	t.Setenv("PATH", filepath.Join(os.Getenv("PREPARED"), "bin")+":"+os.Getenv("PATH"))
	for _, s := range stops {
		t.Run(s.name, func(t *testing.T) {
			dir := r.crawlAndStop(t, "sh nightly.sh", s)
			if log := readFile(t, dir, "tee.log"); !s.toGroup && !strings.Contains(log, "Spider closed (shutdown)") {
				t.Errorf("tee has ended before Scrapy:\n%s", log)
			}
		})
	}
}

func TestStops_ANodeCrawlerBehindNpmStoresAllItems(t *testing.T) {
	r, isInside := newPublicRig(t, nil, "setsid", "node", "npm")
	if !isInside {
		return
	}

	for _, s := range stops {
		t.Run(s.name, func(t *testing.T) { r.crawlAndStop(t, "npm start", s) })
	}
}

// crawlAndStop checks that a crawler gets one signal and stores its items. It returns the crawl's directory.
func (r publicRig) crawlAndStop(t *testing.T, command string, s stop) (dir string) {
	env, dir := r.env(t)
	if err := os.CopyFS(dir, os.DirFS("testdata/stopped")); err != nil {
		t.Fatal(err)
	}

	var pages atomic.Int64
	r.Handle("/page", func(w http.ResponseWriter, req *http.Request) {
		if pages.Add(1) > pagesBeforeStop && s.laterPages != nil {
			s.laterPages(w, req)
			return
		}
		io.WriteString(w, "A page.")
	})

	db, w := startDatabase(t), startWitness(t)
	cmd := exec.Command("sh", "-c", fmt.Sprintf("exec epx run $LIST --inspect %s -- %s", s.flags, command))
	cmd.Dir = dir
	cmd.Env = append(env, "PAGE_URL=https://site.test/page", "DATABASE_PORT="+db.port, "WITNESS_PORT="+w.port,
		"npm_config_update_notifier=false")
	run := startInGroup(t, cmd)

	wait := eventually.Within(commandTimeout)
	wait.True(t, "the crawl is under way", func() bool { return pages.Load() >= pagesBeforeStop && w.hasStarted.Load() })
	if s.toGroup {
		syscall.Kill(-cmd.Process.Pid, s.signal)
	} else if s.signal != 0 {
		cmd.Process.Signal(s.signal)
	}

	// The database holds the crawler back until a needless second signal would have arrived, or until an
	// epx that does not wait has exited.
	switch s.signal {
	case syscall.SIGINT: // The shell waits for the crawler, and the witness gets its signal only after that.
	case syscall.SIGKILL:
		wait.True(t, "the witness has got its signal", w.hasEnded.Load)
	default:
		wait.True(t, "the witness or epx has ended", func() bool { return w.hasEnded.Load() || run.hasExited.Load() })
	}
	close(db.ready)

	wait.True(t, "the crawl's processes have ended", func() bool { return run.hasExited.Load() && run.isOutputClosed.Load() })
	if code := cmd.ProcessState.ExitCode(); s.exitCode != 0 && code != s.exitCode {
		t.Errorf("epx has exited with %d, want %d", code, s.exitCode)
	}

	scraped := slices.Sorted(strings.FieldsSeq(readFile(t, dir, "scraped.txt")))
	output, stored := urlsOf(readFile(t, dir, "items.json")), urlsOf(db.rows.Load().(string))
	signals := strings.Count(readFile(t, dir, "signals.log"), "Received SIG")
	t.Logf("items: %d scraped, %d in the output, %d in the database; signals: %d", len(scraped), len(output), len(stored), signals)
	if len(scraped) == 0 || !slices.Equal(output, scraped) || !slices.Equal(stored, scraped) || signals != 1 {
		t.Error("want every item in the output and in the database, and one signal")
	}
	return dir
}

// groupRun is a command in a process group of its own.
type groupRun struct {
	hasExited atomic.Bool
	// isOutputClosed says that its descendants have closed the output too.
	isOutputClosed atomic.Bool
}

func startInGroup(t *testing.T, cmd *exec.Cmd) *groupRun {
	// In a background job, cmd would inherit an ignored SIGINT, unless this process handles it.
	if signal.Ignored(os.Interrupt) {
		signal.Notify(make(chan os.Signal, 1), os.Interrupt)
	}

	reader, writer, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer writer.Close()
	cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = writer, writer, &syscall.SysProcAttr{Setpgid: true}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}

	run, output := &groupRun{}, &screen{seen: make(chan struct{})}
	go func() {
		cmd.Wait()
		run.hasExited.Store(true)
	}()
	go func() {
		io.Copy(output, reader)
		reader.Close()
		run.isOutputClosed.Store(true)
	}()
	t.Cleanup(func() {
		if t.Failed() {
			syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
			t.Log(output)
		}
	})
	return run
}

// database gets two connections from a crawler. The first asks whether it is ready, and the second has the rows.
type database struct {
	port string
	// ready is closed by the test. Until then, the first connection stays open.
	ready chan struct{}
	rows  atomic.Value
}

func startDatabase(t *testing.T) *database {
	db := &database{ready: make(chan struct{})}
	db.rows.Store("")
	db.port = fmt.Sprint(servers.Port(servers.TCP(t, func(c net.Conn) {
		rows, _ := io.ReadAll(c)
		db.rows.Store(string(rows))
		select {
		case <-db.ready:
		case <-t.Context().Done():
		}
	})))
	return db
}

// witness shows when epx signals the orphans of a run, because witness.sh then closes its connection.
type witness struct {
	port                 string
	hasStarted, hasEnded atomic.Bool
}

func startWitness(t *testing.T) *witness {
	w := &witness{}
	w.port = fmt.Sprint(servers.Port(servers.TCP(t, func(c net.Conn) {
		w.hasStarted.Store(true)
		io.Copy(io.Discard, c)
		w.hasEnded.Store(true)
	})))
	return w
}

// urlsOf returns the sorted URLs of a JSON array of items, or none if the array is incomplete.
func urlsOf(array string) (urls []string) {
	var items []struct{ URL string }
	json.Unmarshal([]byte(array), &items)
	for _, item := range items {
		urls = append(urls, item.URL)
	}
	slices.Sort(urls)
	return urls
}

// readFile returns "" for a missing file.
func readFile(t *testing.T, dir, name string) string {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(dir, name))
	if err != nil && !os.IsNotExist(err) {
		t.Fatal(err)
	}
	return string(data)
}
