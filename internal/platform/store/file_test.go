package store_test

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/store"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/store/file"
)

// filled returns the path of a file store with the given content, which is still open.
func filled(t *testing.T, c content) (string, store.Store) {
	path := filepath.Join(t.TempDir(), "leases.db")
	s := wantContent(t, closed(t, file.New(path)), "", content{})
	must(t, s.Write(t.Context(), batch("epoch", c)))
	return path, s
}

func TestFile_ADamagedFileIsSetAsideOrStillComplete(t *testing.T) {
	t.Parallel()
	all := many(200)
	path, s := filled(t, all)
	must(t, s.Close())
	good, err := os.ReadFile(path)
	must(t, err)

	used := len(bytes.TrimRight(good, "\x00"))
	rapid.Check(t, func(rt *rapid.T) {
		at, damaged := rapid.IntRange(0, used-1).Draw(rt, "offset"), bytes.Clone(good)
		if rapid.Bool().Draw(rt, "truncate") {
			damaged = damaged[:at]
		} else {
			// The first two pages are bbolt's headers. With the newer one damaged, it falls back to
			// the older transaction.
			at = max(at, 2*os.Getpagesize())
			damaged[at] ^= 0xff
		}

		path := filepath.Join(t.TempDir(), "leases.db")
		must(t, os.WriteFile(path, damaged, 0o600))
		s := file.New(path)
		defer s.Close()

		got, loaded, err := tryLoad(rt.Context(), s)
		if err != nil {
			rt.Fatal(err)
		}
		if loaded.SetAside == "" {
			if loaded.Epoch != "epoch" || !maps.Equal(got, all) {
				rt.Fatalf("the damage went unnoticed: epoch %q and %d entries", loaded.Epoch, len(got))
			}
			return
		}
		if kept, err := os.ReadFile(loaded.SetAside); err != nil || !bytes.Equal(kept, damaged) || loaded.Epoch != "" {
			rt.Fatalf("the file was not kept as it was: %+v, %v", loaded, err)
		}

		if err := s.Write(rt.Context(), batch("new", content{"a": "1"})); err != nil {
			rt.Fatal(err)
		}
	})
}

func TestFile_TruncatedWhileOpenIsSetAsideAndRewritten(t *testing.T) {
	t.Parallel()
	path, s := filled(t, many(200))
	must(t, os.Truncate(path, 100))
	wantIs(t, s.Write(t.Context(), batch("", content{"a": "1"})), store.ErrLost)
	must(t, s.Write(t.Context(), batch("epoch", content{"a": "1"})))
	wantContent(t, s, "epoch", content{"a": "1"})
	if aside, _ := filepath.Glob(path + ".damaged-*"); len(aside) != 1 {
		t.Errorf("the files set aside are %v", aside)
	}
}

func TestFile_DoesNotGrowWithExpiredEntries(t *testing.T) {
	t.Parallel()
	path, s := filled(t, content{})
	for round := range 100 {
		var b store.Batch
		for i := range 100 {
			b.Entries = append(b.Entries, store.Entry{
				Key: fmt.Sprint(i, "/", round), Value: make([]byte, 1000), TTL: -time.Second,
			})
		}
		must(t, s.Write(t.Context(), b))
	}

	info, err := os.Stat(path)
	if must(t, err); info.Size() > 2<<20 {
		t.Errorf("the file has %d bytes after 10 MB of expired entries", info.Size())
	}
}
