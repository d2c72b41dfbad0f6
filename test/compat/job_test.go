package compat

import (
	"encoding/json"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/run/job"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/run/summary"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/sitememory"
)

// The samples of a job and of the usage store depend on this memory, so do not change it.
var sampleMemory = gatewayapi.SiteMemory{
	Namespace: "default", Site: "shop.example", Principal: "default",
	Rate:    &gatewayapi.LearnedRate{PerExit: 1.875, Burst: 5.5, Window: 60_000, Hold: 3_300_000, Punished: true},
	Refused: []string{"uid/http://proxy.example:3128"},
}

func rememberSample(m *sitememory.Memory, now time.Time) {
	m.SetRate(sampleMemory.Crawl, "shop.example", sampleMemory.Rate, now)
	m.Treat(&gatewayapi.Treatment{Crawl: sampleMemory.Crawl, Name: "default/a", ID: sampleMemory.Refused[0], Refused: true}, now)
}

func TestJob_WriteSample(t *testing.T) {
	if *samples == "" {
		t.Skip("runs at a release, with -samples")
	}

	t.Setenv("XDG_STATE_HOME", t.TempDir())
	runCrawlWith(t, "--job", "shop", "--max-lost", "10")
	runCrawlWith(t, "--job", "shop", "--max-lost", "1")

	j, err := job.Named("shop")
	must(t, err)
	runs, err := j.Runs(true)
	must(t, err)
	must(t, j.Begin(summary.NewDocument(runs[1].EndedAt.Add(time.Second), true)))

	var m sitememory.Memory
	must(t, j.LoadMemory(t.Context(), &m))
	rememberSample(&m, time.Now())
	must(t, j.SaveMemory(t.Context(), &m))

	jobs := filepath.Join(os.Getenv("XDG_STATE_HOME"), "epx-jobs")
	keepForACentury(t, filepath.Join(jobs, "shop", "memory.db"))
	for _, run := range runs {
		for i, response := range run.Job.RejectedResponses { // The samples need neither long pages nor this host's paths.
			must(t, os.Truncate(response.File, 20))
			run.Job.RejectedResponses[i].File = strings.Replace(response.File, jobs, "/state/epx-jobs", 1)
		}
		for i, message := range run.Messages {
			run.Messages[i] = strings.Replace(message, jobs, "/state/epx-jobs", 1)
		}
		must(t, j.Save(run))
	}
	must(t, os.CopyFS(filepath.Join(*samples, "epx-jobs"), os.DirFS(jobs)))
}

func TestJob_OfEveryReleaseOpensWhole(t *testing.T) {
	eachRelease(t, "epx-jobs", func(t *testing.T, r release) {
		state := t.TempDir()
		t.Setenv("XDG_STATE_HOME", state)
		must(t, os.CopyFS(filepath.Join(state, "epx-jobs"), os.DirFS(r.file("epx-jobs"))))

		var out strings.Builder
		cli.Run([]string{"epx", "get", "runs", "shop", "-o", "json"}, strings.NewReader(""), &out, t.Output())
		var listed []object
		must(t, json.Unmarshal([]byte(out.String()), &listed))
		files, _ := filepath.Glob(r.file("epx-jobs/shop/runs/*.json"))
		if len(listed) != 3 || len(files) != 3 {
			t.Fatalf("epx lists %d of %d runs", len(listed), len(files))
		}
		for i, file := range files {
			stored := decode[object](t, file)
			delete(stored, "job") // The directory gives the name.
			if lost := missing("summary", stored, listed[i]); lost != "" {
				t.Error(lost)
			}
		}
		if lost := missing("job", decode[object](t, files[1])["job"], listed[1]["job"]); lost != "" {
			t.Error(lost)
		}

		j, err := job.Named("shop")
		must(t, err)
		var m sitememory.Memory
		must(t, j.LoadMemory(t.Context(), &m))
		if got := m.ForGateways().Sites; !reflect.DeepEqual(got, []gatewayapi.SiteMemory{sampleMemory}) {
			t.Errorf("the memory is %+v", got)
		}
	})
}
