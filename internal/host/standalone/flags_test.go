package standalone

import (
	"os"
	"reflect"
	"strings"
	"testing"
)

func TestSavedFlags_ReadsFormatVersion1(t *testing.T) {
	want := Flags{"operator-arg": {"--cooldown-window=30m", "--max-leases=100"}, "public-host": {"crawl.example"}}
	if got, err := Dir("testdata/1").SavedFlags(); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, %v, want %v", got, err, want)
	}
}

func TestSavedFlags_RejectsAnyOtherShapeWithoutQuotingIt(t *testing.T) {
	dir := Dir(t.TempDir())
	for _, content := range []string{
		``, `{}`, `{"version": 1}`, `{"version": 2, "flags": {}}`, `{"version": 1, "flags": {"notify-url": "secret"}}`,
		`{"version": 1, "flags": {}, "secret": []}`,
		`{"version": 1, "flags": {}} secret`, `{"flags": {"a": ["secret"],}}`,
	} {
		if err := os.WriteFile(dir.FlagsFile(), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := dir.SavedFlags(); err == nil || strings.Contains(err.Error(), "secret") ||
			!strings.Contains(err.Error(), dir.FlagsFile()) {
			t.Errorf("%s gives %v", content, err)
		}
	}
}
