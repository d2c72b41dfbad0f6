//go:build linux

package main

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

// withDisk returns a user whose data directory is a file system of its own.
func withDisk(t *testing.T, options string) *user {
	u := newUser(t)
	if err := os.MkdirAll(u.dir, 0o700); err != nil {
		t.Fatal(err)
	}

	if err := syscall.Mount("tmpfs", u.dir, "tmpfs", 0, options); errors.Is(err, syscall.EPERM) {
		t.Skip("mounting a file system needs root")
	} else if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		u.killAll()
		if err := syscall.Unmount(u.dir, syscall.MNT_DETACH); err != nil {
			t.Error(err)
		}
	})
	return u
}

func TestUp_FirstStartOnASmallDiskNamesTheSpace(t *testing.T) {
	t.Parallel()
	for options, want := range map[string]string{
		"size=30m":             "has 30 MiB of free space, and epx up needs 200 MiB",
		"size=1g,nr_inodes=11": "has space for only 10 more files",
	} {
		u := withDisk(t, options)
		u.expect(1, want, append([]string{"up", "--demo", "--detach"}, u.listen...)...)
	}
}

func TestServe_NeedsNoSpaceForEtcd(t *testing.T) {
	t.Parallel()
	u := withDisk(t, "size=30m")
	if r := u.run("", append([]string{"serve", "--demo", "--detach"}, u.listen...)...); r.code != 0 ||
		strings.Contains(r.stdout+r.stderr, "free space") {
		t.Errorf("epx serve says: %+v", r)
	}
	if r := u.run("", "status"); !strings.Contains(r.stdout, "Proxies") ||
		strings.Contains(r.stdout+r.stderr, "free space") {
		t.Errorf("epx status says: %+v", r)
	}
}

func TestStatusAndDoctor_ReportAFullDisk(t *testing.T) {
	tier.Full(t, startsItsOwn)
	t.Parallel()
	u := withDisk(t, "size=200m")
	u.up("--demo")
	u.epx("create", "pool", "de", "--replicas", "1")
	name := u.ready(1)[0].Name
	if status := u.epx("status"); strings.Contains(status, "Needs attention") {
		t.Errorf("on the smallest disk that is accepted, epx status says:\n%s", status)
	}

	filler := u.dir + "/filler"
	if err := os.WriteFile(filler, make([]byte, 100<<20), 0o600); !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("filling the disk: %v", err)
	}
	bans := 0
	eventually.Succeeds(t, "epx status reporting the lease store", func() error {
		bans++
		u.run("", "ban", name, "--target", fmt.Sprintf("%s.site%d.example", strings.Repeat("long", 15), bans))
		if r := u.run("", "status"); !strings.Contains(r.stdout, "the lease store is failing") ||
			!strings.Contains(r.stdout, "has 0 MiB of free space") {
			return fmt.Errorf("%+v", r)
		}
		return nil
	})
	u.expect(1, "failed   storage    the lease store is failing", "doctor")

	if err := os.Remove(filler); err != nil {
		t.Fatal(err)
	}
	eventually.Succeeds(t, "epx doctor passing again", func() error {
		if r := u.run("", "doctor"); r.code != 0 || !strings.Contains(r.stdout, "ok       storage") {
			return fmt.Errorf("%+v", r)
		}
		return nil
	})
}
