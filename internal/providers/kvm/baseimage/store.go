package baseimage

import (
	"context"
	"io"
)

// Volume is a volume in a storage pool.
type Volume struct {
	Name string
	// Capacity is in bytes. It need only be set for the volumes that the sized argument of
	// Store.Volumes selects.
	Capacity int64
}

// Store is one host's storage pool. Every call blocks until it is done or its ctx ends. An error
// that matches one of package provider's error classes (errors.Is) keeps that class, and
// ErrQuotaExceeded means that the pool is full. All other errors are transient.
type Store interface {
	// Volumes returns the pool's current volumes, including volumes that other processes have
	// created. It may omit the capacity of a volume for which sized returns false, because reading
	// a capacity takes one call per volume.
	Volumes(ctx context.Context, sized func(name string) bool) ([]Volume, error)
	// Create makes a raw volume. It fails if one of that name exists. Capacity and allocation are
	// in bytes.
	Create(ctx context.Context, name string, capacity, allocation int64) error
	// Upload writes length bytes from r to the volume. It fails if reading from r fails, and does
	// not use r after it has returned.
	Upload(ctx context.Context, name string, r io.Reader, length int64) error
	// Delete removes a volume. It returns nil if the volume does not exist.
	Delete(ctx context.Context, name string) error
}
