// Package store is the contract of the stores that keep the lease ledger's state across restarts. A
// store holds opaque entries that expire, and an epoch, whose presence shows that the content is
// complete. The leader loads both once and then only writes.
package store

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// Format is the version of the stored data's format, which includes the encoding of the entries.
const Format = "1"

// Entry is one value under a key. In a Batch, a nil Value deletes the key.
type Entry struct {
	Key   string
	Value []byte
	// TTL is how long the store must keep the entry. Load leaves it 0.
	TTL time.Duration
}

// Batch is a set of changes that a store writes completely or not at all.
type Batch struct {
	Entries []Entry
	// Epoch, if it is set, is a marker that says that Entries holds the writer's complete state. It
	// is stored with the entries.
	Epoch string
}

// Loaded describes what Load has found.
type Loaded struct {
	// Epoch is the marker that was stored with the writer's complete state. It is empty if the
	// store is new or has lost its content.
	Epoch string
	// SetAside is the path to which a damaged store file has been moved. It is empty if nothing was
	// moved.
	SetAside string
	// EvictionPolicy is the server's setting that lets it drop entries when it is full. It is empty
	// if the server drops none, or does not say.
	EvictionPolicy string
}

// Store keeps the lease ledger's state across restarts. Only one goroutine at a time may use it.
type Store interface {
	// Load makes the caller the only writer, and passes every entry that has not expired to each,
	// in portions and in no order. An entry can be passed twice. It fails with a *FormatError if
	// another version wrote the store, with ErrInUse if it cannot displace the present writer, and
	// with ErrClusterMode. After any other error, Load can be called again.
	Load(ctx context.Context, each func([]Entry)) (Loaded, error)
	// Write returns nil once the store has saved the batch. An empty batch only checks that the
	// store is usable.
	//
	// If Write fails with ErrFenced or ErrLost, it has written nothing. After any other error the
	// batch may or may not have been written, but it never takes effect after a later batch.
	Write(ctx context.Context, b Batch) error
	Close() error
}

var (
	// ErrFenced says that another process has loaded the store since this process did, and is now
	// its only writer.
	ErrFenced = errors.New("another operator has taken over the lease store")
	// ErrInUse says that another process has the store open, and that this kind of store cannot be
	// taken over.
	ErrInUse = errors.New("another process is using the lease store, and only one replica can use a file")
	// ErrClusterMode says that the Valkey or Redis server runs in cluster mode. It then splits its
	// keys over hash slots, and cannot write a batch atomically.
	ErrClusterMode = errors.New("the server of --lease-store runs in cluster mode, which is not supported; use a standalone server or Sentinel")
	// ErrLost says that the store has lost a batch that it had acknowledged, or lacks the epoch,
	// which marks its content as complete. The store then accepts only a batch with an epoch, which
	// holds the writer's complete state.
	ErrLost = errors.New("the lease store has lost data")
)

// FormatError says that the store has a format that this version cannot read.
type FormatError struct{ Found string }

// Error implements error.
func (e *FormatError) Error() string {
	return fmt.Sprintf("the lease store has format version %.16q, and this operator reads only version %s; use the release that wrote it, or an empty store",
		e.Found, Format)
}
