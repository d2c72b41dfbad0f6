package gcp

import (
	"context"
	"strconv"
	"time"

	compute "google.golang.org/api/compute/v1"
)

// parts holds what exists under an instance's name: the VM or, if the VM is gone, its leftover
// disk. A field is nil if its resource does not exist.
type parts struct {
	vm   *compute.Instance
	disk *compute.Disk
	// beside is another owner's VM that has taken the name of our deleted VM while our disk still
	// exists. It has a disk with another name.
	beside *compute.Instance
}

func (s parts) empty() bool { return s.vm == nil && s.disk == nil }

// look reads the VM and, unless the VM belongs to the Proxy uid, also the disk with the same name.
// Our disk can still exist after another owner has taken the VM's name. A 404 for the VM or the
// disk is not an error.
func (p *Provider) look(ctx context.Context, at place, uid string) (parts, error) {
	vm, err := p.api.instance(ctx, at)
	if err != nil && !absent(err) {
		return parts{}, err
	}
	if err == nil && p.owner.Foreign(marksOf(vm.Labels, vm.Description), uid) == nil {
		return parts{vm: vm}, nil
	}

	taken := err == nil
	disk, err := p.rest(ctx, at)
	switch {
	case err != nil:
		return parts{}, err
	case !taken:
		return parts{disk: disk}, nil
	case disk != nil && p.owner.Foreign(marksOf(disk.Labels, disk.Description), uid) == nil:
		return parts{disk: disk, beside: vm}, nil
	}
	return parts{vm: vm}, nil
}

// rest returns the leftover disk with the instance's name. It returns nil if there is no such disk
// or if a VM still uses it.
func (p *Provider) rest(ctx context.Context, at place) (*compute.Disk, error) {
	disk, err := p.api.disk(ctx, at)
	switch {
	case absent(err):
		return nil, nil //nolint:nilnil // nil means that the disk does not exist
	case err != nil:
		return nil, err
	case len(disk.Users) > 0:
		return nil, nil //nolint:nilnil // a disk that a VM uses is not a leftover
	}
	return disk, nil
}

// identityOf formats a resource's numeric ID as an instance identity. Compute Engine never reuses
// these IDs.
func identityOf(id uint64) string { return strconv.FormatUint(id, 10) }

// createdAt parses an API timestamp such as 2024-05-01T05:00:00.123-07:00. If parsing fails it
// returns the zero time, which provider.Instance defines as recently created.
func createdAt(s string) time.Time {
	t, err := time.Parse(time.RFC3339Nano, s)
	if err != nil {
		return time.Time{}
	}
	return t.UTC()
}
