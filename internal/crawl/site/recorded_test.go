package site

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// recorded is a line of index.jsonl. Label is block, ok or error, Kind names the defence, and Body
// is a gzipped file.
type recorded struct {
	ID, Label, Kind, Body string
	Status                int
	Headers               [][2]string
}

func (r *recorded) summarize(t *testing.T, dir string) Summary {
	var fields []string
	for _, field := range r.Headers {
		if !strings.EqualFold(field[0], "Content-Encoding") {
			fields = append(fields, field[0]+": "+field[1])
		}
	}

	var body []byte
	if r.Body != "" {
		var err error
		if body, err = os.ReadFile(filepath.Join(dir, r.Body)); err != nil {
			t.Fatal(err)
		}
	}

	plain, _ := decodeGzip(body, BodyLimit)
	got := summarize(head(r.Status, fields...), plain)
	if compressed := summarize(head(r.Status, append(fields, "Content-Encoding: gzip")...), body); compressed != got {
		t.Errorf("%s: got %+v, but %+v when it is compressed", r.ID, got, compressed)
	}
	return got
}

func TestRecordedResponses(t *testing.T) {
	dir := os.Getenv("RECORDED_RESPONSES")
	if dir == "" {
		t.Skip("RECORDED_RESPONSES does not name a directory with index.jsonl")
	}

	index, err := os.ReadFile(filepath.Join(dir, "index.jsonl"))
	if err != nil {
		t.Fatal(err)
	}

	const outdated = "cee474"
	singleSites := []string{"own", "api-limit", "baidu", "google", "reddit", "sogou", "yandex"}
	all, noticed := map[string]int{}, map[string]int{}
	for line := range bytes.Lines(index) {
		var r recorded
		if err := json.Unmarshal(line, &r); err != nil {
			t.Fatal(err)
		}

		got := r.summarize(t, dir)
		all[r.Label]++
		if got.Outcome != Normal {
			noticed[r.Label]++
		}

		switch {
		case r.Label == "ok" && got.Outcome != Normal:
			t.Errorf("the ordinary response %s has the sign %s", r.ID, got.Name)
		case r.Label == "ok" && got.QuotaEnds > 0:
			t.Logf("the ordinary response %s pauses its exit for %v", r.ID, got.QuotaEnds)
		case r.Label == "block" && got.Outcome == Normal && r.ID != outdated && !slices.Contains(singleSites, r.Kind):
			t.Errorf("the block %s of %s is not noticed", r.ID, r.Kind)
		}
	}

	t.Logf("noticed %d of %d blocks, and %d of %d ordinary responses",
		noticed["block"], all["block"], noticed["ok"], all["ok"])
}
