package embedded

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

// A gateway's report takes up to half a second, and a crash may forget less than two.
func TestSharedSpending_IsOnDiskBeforeACrashCanForgetTwoSeconds(t *testing.T) {
	file := File{
		Path: filepath.Join(t.TempDir(), "budget.yaml"),
		Data: []byte("{apiVersion: crawl.example.com/v1alpha1, kind: Budget, metadata: {name: daily}, spec: {period: Day, maxBytes: 1G}}"),
	}
	if err := os.WriteFile(file.Path, file.Data, 0o600); err != nil {
		t.Fatal(err)
	}
	objects, err := Decode(t.Context(), []File{file}, "default")
	if err != nil {
		t.Fatal(err)
	}

	synctest.Test(t, func(t *testing.T) {
		start := func(stateDir string) *budget.Book {
			t.Setenv("XDG_STATE_HOME", stateDir)
			in := &Instance{fleet: fleet.NewStore(), o: Options{
				Inputs: Inputs{Objects: objects}, SharesSpending: true, Notify: func(text string) { t.Error(text) },
			}}
			t.Cleanup(in.Stop)
			if err := in.startEngine(t.Context()); err != nil {
				t.Fatal(err)
			}
			return &in.engine.Budgets
		}

		running, crashed := t.TempDir(), t.TempDir()
		start(running).ChargeProbe("default", nil, money.Price{}, money.Traffic{Bytes: 400}, time.Now())
		<-time.After(1400 * time.Millisecond)
		synctest.Wait() // A merge must not replace the file while it is copied.
		if err := os.CopyFS(crashed, os.DirFS(running)); err != nil {
			t.Fatal(err)
		}

		book := start(crashed)
		if status, _ := book.Status(book.Budgets().All[0], time.Now()); status.Spent.Bytes != 400 {
			t.Errorf("after the crash, %d bytes are spent, want 400", status.Spent.Bytes)
		}
	})
}
