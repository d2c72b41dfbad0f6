// Package file keeps the state of the ledger of proxy leases in a bbolt file. The file's lock admits one
// process at a time, so this store needs no writer number to reject the writes of an earlier process.
package file

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"syscall"
	"time"

	bolt "go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/store"
)

const (
	metaBucket  = "meta"
	entryBucket = "entries"
	formatKey   = "format"
	epochKey    = "epoch"
	// headerSize is the size of the header of a stored value: a checksum of the rest of the value,
	// and the expiry in Unix milliseconds. The checksum is needed because bbolt checks only its own
	// header.
	headerSize = 4 + 8
	// portion is how many entries Load passes to its callback at once.
	portion = 4096
	// lockWait is how long Load waits for another process to release the store's file.
	lockWait = 3 * time.Second
)

var errDamaged = errors.New("the file is damaged")

// Store implements store.Store.
type Store struct {
	path string
	db   *bolt.DB
	// opened identifies the open file, and has the size that it had after the last write.
	opened fs.FileInfo
	// complete says that the file has received all of the writer's state. A stored epoch is the
	// marker for that.
	complete bool
	// sweepFrom is the key at which the next write resumes deleting expired entries.
	sweepFrom []byte
}

// New returns a store for the file at path. It does not touch the file.
func New(path string) *Store { return &Store{path: path} }

// Load implements store.Store. It creates the file and its directory if they are missing.
func (s *Store) Load(_ context.Context, each func([]store.Entry)) (loaded store.Loaded, err error) {
	if err := s.Close(); err != nil {
		return loaded, err
	}
	if loaded.Epoch, err = s.read(each); err == nil {
		err = s.open()
	}

	if errors.Is(err, errDamaged) {
		loaded.Epoch = ""
		if loaded.SetAside, err = s.setAside(); err == nil {
			err = s.open()
		}
	}
	s.complete = loaded.Epoch != ""
	return loaded, err
}

// guarded calls do and turns a panic into errDamaged. bbolt panics on a page that makes no sense,
// and reading the memory map beyond the end of a truncated file is a fault.
func guarded(do func() error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("%w: %v", errDamaged, r)
		}
	}()
	return do()
}

// read checks the whole file without writing to it, and passes its entries to each. A damaged file
// may still yield some entries.
func (s *Store) read(each func([]store.Entry)) (epoch string, _ error) {
	info, err := os.Stat(s.path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return "", nil
	case err != nil:
		return "", err
	case !info.Mode().IsRegular():
		return "", fmt.Errorf("%s is not a regular file", s.path)
	case info.Size() == 0:
		return "", errDamaged
	}

	err = guarded(func() error {
		db, err := s.openDB(true)
		if err != nil {
			return err
		}
		defer db.Close() //nolint:errcheck // The file was only read.

		return db.View(func(tx *bolt.Tx) error {
			if info, err := os.Stat(s.path); err == nil && info.Size() < tx.Size() {
				return errDamaged
			}
			epoch, err = readAll(tx, each)
			return err
		})
	})
	return epoch, err
}

func readAll(tx *bolt.Tx, each func([]store.Entry)) (epoch string, _ error) {
	meta, entries := tx.Bucket([]byte(metaBucket)), tx.Bucket([]byte(entryBucket))
	if first, _ := tx.Cursor().First(); first == nil {
		return "", nil // The file was created, but nothing was written to it.
	}
	if meta == nil {
		return "", errDamaged
	}
	if format := string(meta.Get([]byte(formatKey))); format != store.Format {
		return "", &store.FormatError{Found: format}
	}

	var some []store.Entry
	now := time.Now()
	err := entries.ForEach(func(k, v []byte) error {
		if len(v) < headerSize || binary.BigEndian.Uint32(v) != checksum(k, v[4:]) {
			return errDamaged
		}

		if !expired(v, now) {
			if some = append(some, store.Entry{
				Key:   string(k),
				Value: bytes.Clone(v[headerSize:]),
			}); len(some) == portion {
				each(some)
				some = nil
			}
		}
		return nil
	})

	each(some)
	return string(meta.Get([]byte(epochKey))), err
}

func checksum(key, rest []byte) uint32 {
	return crc32.Update(crc32.ChecksumIEEE(key), crc32.IEEETable, rest)
}

func expired(value []byte, now time.Time) bool {
	return len(value) < headerSize || int64(binary.BigEndian.Uint64(value[4:])) <= now.UnixMilli() //nolint:gosec // it was stored from an int64
}

func (s *Store) openDB(readOnly bool) (*bolt.DB, error) {
	db, err := bolt.Open(s.path, 0o600, &bolt.Options{
		ReadOnly:     readOnly,
		Timeout:      lockWait,
		FreelistType: bolt.FreelistMapType,
	})

	var system syscall.Errno
	switch {
	case errors.Is(err, bolterrors.ErrTimeout):
		return nil, fmt.Errorf("%s: %w", s.path, store.ErrInUse)
	case err != nil && !errors.As(err, &system):
		return nil, fmt.Errorf("%w: %w", errDamaged, err)
	}
	return db, err
}

func (s *Store) open() error {
	if err := os.MkdirAll(filepath.Dir(s.path), 0o700); err != nil {
		return err
	}

	_, err := os.Stat(s.path)
	isNew := errors.Is(err, fs.ErrNotExist)
	err = guarded(func() (err error) {
		if s.db, err = s.openDB(false); err == nil {
			s.opened, err = os.Stat(s.path)
		}
		return err
	})
	if isNew && errors.Is(err, syscall.ENOSPC) {
		// Remove the incomplete file, because the next attempt would mistake it for a damaged one.
		_ = os.Remove(s.path)
	}
	return err
}

func (s *Store) setAside() (string, error) {
	to := s.path + ".damaged-" + time.Now().UTC().Format("20060102T150405.000000000")
	return to, os.Rename(s.path, to)
}

// Write implements store.Store. It cannot be cancelled.
func (s *Store) Write(_ context.Context, b store.Batch) error {
	if err := s.checkFile(); err != nil {
		return err
	}

	switch {
	case b.Epoch == "" && !s.complete:
		return store.ErrLost
	case b.Epoch == "" && len(b.Entries) == 0:
		return nil
	}

	err := guarded(func() error { return s.db.Update(func(tx *bolt.Tx) error { return s.write(tx, b) }) })
	if errors.Is(err, errDamaged) {
		return s.startOver()
	}
	if err != nil {
		return err
	}
	if info, err := os.Stat(s.path); err == nil && os.SameFile(info, s.opened) {
		s.opened = info
	}

	s.complete = true
	return nil
}

// checkFile starts a new file if the open one has been deleted, replaced or truncated.
func (s *Store) checkFile() error {
	info, err := os.Stat(s.path)
	switch {
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return err
	case s.db != nil && err == nil && os.SameFile(info, s.opened) && info.Size() >= s.opened.Size():
		return nil
	}
	return s.startOver()
}

// startOver moves the damaged file aside, if it exists, and opens a new one. If that succeeds, it
// returns store.ErrLost, because the content is gone.
func (s *Store) startOver() error {
	if db := s.db; db != nil {
		go db.Close() //nolint:errcheck // after a panic, it can block on a lock that bbolt still holds
	}
	s.db, s.complete = nil, false
	aside, err := s.setAside()
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := s.open(); err != nil {
		return err
	}
	if err == nil {
		return fmt.Errorf("%w; the damaged file was moved to %s", store.ErrLost, aside)
	}
	return store.ErrLost
}

func (s *Store) write(tx *bolt.Tx, b store.Batch) error {
	entries, err := tx.CreateBucketIfNotExists([]byte(entryBucket))
	if err != nil {
		return err
	}

	if b.Epoch != "" {
		meta, err := tx.CreateBucketIfNotExists([]byte(metaBucket))
		if err != nil {
			return err
		}
		if err := errors.Join(meta.Put([]byte(formatKey), []byte(store.Format)),
			meta.Put([]byte(epochKey), []byte(b.Epoch))); err != nil {
			return err
		}
	}

	now := time.Now()
	// bbolt inserts into a page's slice, which takes quadratic time unless the keys are sorted.
	for _, e := range slices.SortedFunc(slices.Values(b.Entries), func(a, b store.Entry) int {
		return strings.Compare(a.Key, b.Key)
	}) {
		if key := []byte(e.Key); e.Value == nil {
			err = entries.Delete(key)
		} else {
			value := binary.BigEndian.AppendUint64(make([]byte, 4, headerSize+len(e.Value)),
				uint64(now.Add(e.TTL).UnixMilli()))
			value = append(value, e.Value...)
			binary.BigEndian.PutUint32(value, checksum(key, value[4:]))
			err = entries.Put(key, value)
		}

		if err != nil {
			return err
		}
	}
	return s.sweep(entries, 2*len(b.Entries), now)
}

// sweep looks at the next n entries and deletes those that have expired. If n is twice the number
// of entries just written, the file stays within about twice its live content.
func (s *Store) sweep(entries *bolt.Bucket, n int, now time.Time) error {
	var due [][]byte
	c := entries.Cursor()
	k, v := c.Seek(s.sweepFrom)
	for ; k != nil && n > 0; k, v = c.Next() {
		if n--; expired(v, now) {
			due = append(due, bytes.Clone(k))
		}
	}

	s.sweepFrom = bytes.Clone(k)
	for _, key := range due {
		if err := entries.Delete(key); err != nil {
			return err
		}
	}
	return nil
}

// Close implements store.Store.
func (s *Store) Close() error {
	db := s.db
	if s.db = nil; db == nil {
		return nil
	}
	return db.Close()
}
