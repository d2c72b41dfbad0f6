//go:build unix

package standalone

import (
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/host/embedded"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/manifest"
)

func TestChangeObjects_KeepsWhatTheNextStartCanRead(t *testing.T) {
	dir := Dir(t.TempDir())
	if err := errors.Join(os.Mkdir(dir.path(manifestsDir), 0o700), dir.writeObjects([]byte("old"))); err != nil {
		t.Fatal(err)
	}

	// An older epx serve rejects a field that the command knows.
	newLoadRecorder(dir, &embedded.Inputs{Namespace: "default"}, func(string) {}, func(string) {}).record(embedded.Load{
		Stored: []byte("rejected"), Rejected: errors.New("unknown field"),
	})

	for _, c := range []struct{ content, wantError, wantStored string }{
		{"rejected", "unknown field; nothing was changed", "old"},
		{strings.Repeat(" ", manifest.MaxBytes+1), "larger than 16 MiB", "old"},
		{"new", "saved for the next start", "new"},
	} {
		err := dir.ChangeObjects(t.Context(), time.Minute, func([]byte) ([]byte, error) {
			return []byte(c.content), nil
		})
		stored := embedded.ReadStored(dir.StoredObjects()).Data
		if err == nil || !strings.Contains(err.Error(), c.wantError) || string(stored) != c.wantStored {
			t.Errorf("got the error %v and the content %.20q, want %q and %q", err, stored, c.wantError, c.wantStored)
		}
	}
}
