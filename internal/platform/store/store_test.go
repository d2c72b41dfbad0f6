package store_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"testing"
	"time"

	bolt "go.etcd.io/bbolt"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/store"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/store/file"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/store/valkey"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/valkeytest"
)

// backend is where a kind of store keeps its content.
type backend struct {
	open      func() store.Store
	flush     func()
	setFormat func(string)
}

func fileBackend(t *testing.T) backend {
	path := filepath.Join(t.TempDir(), "new directory", "leases.db")
	return backend{
		open:  func() store.Store { return closed(t, file.New(path)) },
		flush: func() { must(t, os.Remove(path)) },
		setFormat: func(format string) {
			db, err := bolt.Open(path, 0, nil)
			must(t, err)
			must(t, db.Update(func(tx *bolt.Tx) error {
				return tx.Bucket([]byte("meta")).Put([]byte("format"), []byte(format))
			}))
			must(t, db.Close())
		},
	}
}

func valkeyBackend(t *testing.T) backend {
	server := valkeytest.New(t, "")
	return backend{
		open:      func() store.Store { return openValkey(t, server.Address) },
		flush:     func() { server.Do(t, "FLUSHALL") },
		setFormat: func(format string) { server.Do(t, "HSET", "egress-proxies:test:meta", "format", format) },
	}
}

func openValkey(t *testing.T, address string) store.Store {
	return closed(t, valkey.New(valkey.Config{Addresses: []string{address}}, "test"))
}

func closed(t *testing.T, s store.Store) store.Store {
	t.Cleanup(func() { _ = s.Close() }) // some tests have closed it
	return s
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

type content map[string]string

func tryLoad(ctx context.Context, s store.Store) (content, store.Loaded, error) {
	got := content{}
	loaded, err := s.Load(ctx, func(entries []store.Entry) {
		for _, e := range entries {
			got[e.Key] = string(e.Value)
		}
	})
	return got, loaded, err
}

// wantContent loads s and returns it.
func wantContent(t *testing.T, s store.Store, epoch string, want content) store.Store {
	t.Helper()
	got, loaded, err := tryLoad(t.Context(), s)
	if err != nil || loaded != (store.Loaded{Epoch: epoch}) || !maps.Equal(got, want) {
		t.Fatalf("loaded %+v with %d entries and the error %v; want the epoch %q and %d entries",
			loaded, len(got), err, epoch, len(want))
	}
	return s
}

// batch deletes the keys whose value is empty.
func batch(epoch string, c content) store.Batch {
	b := store.Batch{Epoch: epoch}
	for k, v := range c {
		e := store.Entry{Key: k, TTL: time.Hour}
		if v != "" {
			e.Value = []byte(v)
		}
		b.Entries = append(b.Entries, e)
	}
	return b
}

func many(n int) content {
	c := content{}
	for i := range n {
		c[fmt.Sprint("key", i)] = fmt.Sprintf("%0100d", i)
	}
	return c
}

func wantIs(t *testing.T, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Fatalf("got the error %v, want %v", got, want)
	}
}

func TestConformance(t *testing.T) {
	t.Parallel()
	rules := map[string]func(*testing.T, backend, store.Store){
		"the next process loads what was written, in order": func(t *testing.T, b backend, s store.Store) {
			must(t,
				s.Write(t.Context(), batch("", content{"a": "", "b": "2", "odd *?[\x00\n": "\xff\x00", "absent": ""})))
			must(t, s.Write(t.Context(), batch("", content{"b": "3"})))
			must(t, s.Write(t.Context(), store.Batch{}))
			must(t, s.Close())
			wantContent(t, b.open(), "epoch", content{"b": "3", "odd *?[\x00\n": "\xff\x00"})
		},
		"a large batch is loaded completely": func(t *testing.T, _ backend, s store.Store) {
			all := many(10_000)
			all["a"] = "2"
			must(t, s.Write(t.Context(), batch("", all)))
			wantContent(t, s, "epoch", all)
		},
		"entries expire and the epoch does not": func(t *testing.T, _ backend, s store.Store) {
			must(t, s.Write(t.Context(), store.Batch{
				Entries: []store.Entry{{Key: "a", Value: []byte("2"), TTL: time.Microsecond}},
			}))
			eventually.True(t, "the entry expires", func() bool {
				got, loaded, err := tryLoad(t.Context(), s)
				return err == nil && len(got) == 0 && loaded.Epoch == "epoch"
			})
		},
		"there is only one writer": func(t *testing.T, b backend, s store.Store) {
			second := b.open()
			if _, _, err := tryLoad(t.Context(), second); err != nil {
				wantIs(t, err, store.ErrInUse)
				must(t, s.Write(t.Context(), batch("", content{"a": "still the first"})))
				return
			}

			for _, late := range []store.Batch{
				{},
				batch("", content{"a": "late"}),
				batch("another", content{"a": "late"}),
			} {
				wantIs(t, s.Write(t.Context(), late), store.ErrFenced)
			}
			wantContent(t, second, "epoch", content{"a": "1"})
		},
		"a flush is noticed and needs a rewrite": func(t *testing.T, b backend, s store.Store) {
			b.flush()
			wantIs(t, s.Write(t.Context(), store.Batch{}), store.ErrLost)
			wantIs(t, s.Write(t.Context(), batch("", content{"b": "2"})), store.ErrLost)
			must(t, s.Write(t.Context(), batch("epoch", content{"c": "3"})))
			must(t, s.Write(t.Context(), batch("", content{"d": "4"})))
			wantContent(t, s, "epoch", content{"c": "3", "d": "4"})
		},
		"an unknown format is refused and left alone": func(t *testing.T, b backend, s store.Store) {
			must(t, s.Close())
			b.setFormat("2")
			var format *store.FormatError
			if got, _, err := tryLoad(t.Context(), b.open()); !errors.As(err, &format) ||
				format.Found != "2" || len(got) > 0 {
				t.Fatalf("loaded %v with the error %v", got, err)
			}
			b.setFormat(store.Format)
			wantContent(t, b.open(), "epoch", content{"a": "1"})
		},
	}

	for kind, newBackend := range map[string]func(*testing.T) backend{"file": fileBackend, "valkey": valkeyBackend} {
		for rule, check := range rules {
			t.Run(kind+"/"+rule, func(t *testing.T) {
				t.Parallel()
				b := newBackend(t)
				s := wantContent(t, b.open(), "", content{})
				wantIs(t, s.Write(t.Context(), batch("", content{"a": "1"})), store.ErrLost)
				must(t, s.Write(t.Context(), batch("epoch", content{"a": "1"})))
				check(t, b, s)
			})
		}
	}
}
