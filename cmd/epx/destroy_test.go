//go:build linux

package main

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

// withInstancesOfAnEarlierRun returns a stopped user whose three instances have another installation ID
// than the next run, and a state directory that is not deleted with the data directory.
func withInstancesOfAnEarlierRun(t *testing.T, subnet int) *user {
	u := newUser(t)
	providers := fmt.Sprintf("providers:\n- name: local\n  type: local\n  local:\n    host: localhost\n    stateDir: %s\n"+
		"    allowDestinations: [127.0.0.0/8]\n    pool: [{listen: 127.0.%d.0/29}]\n", strconv.Quote(u.dir+"-state"),
		subnet)
	if err := os.MkdirAll(u.dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(u.dir+"/providers.yaml", []byte(providers), 0o600); err != nil {
		t.Fatal(err)
	}

	u.up("--demo", "--operator-arg=--installation-id=earlier")
	u.epx("create", "pool", "de", "--replicas", "3")
	u.epx("down")
	if running := u.processes()["egress-proxy"]; len(running) != 3 {
		t.Fatalf("the proxies are %v, want three", running)
	}
	return u
}

func (u *user) noInstanceIsLeft() {
	u.t.Helper()
	records, _ := filepath.Glob(u.dir + "-state/proxy-*")
	if running := u.processes(); len(running) > 0 || len(records) > 0 {
		u.t.Errorf("left are the processes %v and the files %v", running, records)
	}
}

func TestDestroy_DeletesTheInstancesOfAnEarlierInstallationID(t *testing.T) {
	tier.Full(t, startsItsOwn)
	t.Parallel()
	for i, lost := range []string{"", "installations.jsonl", "epx.json", "etcd"} {
		t.Run("without "+cmp.Or(lost, "a loss"), func(t *testing.T) {
			t.Parallel()
			u := withInstancesOfAnEarlierRun(t, 241+i)
			if lost != "" { // The first release had no installations file.
				if err := os.RemoveAll(filepath.Join(u.dir, lost)); err != nil {
					t.Fatal(err)
				}
			}
			u.expect(0, "Deleted all instances and data.", "down", "--destroy")
			u.noInstanceIsLeft()
		})
	}
}

func TestDestroy_KeepsTheDataIfAProvidersFileOfAnEarlierRunIsMissing(t *testing.T) {
	tier.Full(t, startsItsOwn)
	t.Parallel()
	u := withInstancesOfAnEarlierRun(t, 245)
	other := filepath.Join(u.home, "other.yaml")
	write := func() {
		if err := os.WriteFile(other, []byte("providers: []\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write()
	u.up("--operator-arg=--providers-config=" + other)
	u.epx("down")
	if err := os.Remove(other); err != nil {
		t.Fatal(err)
	}

	r := u.run("", "down", "--destroy")
	if _, err := os.Stat(u.dir + "/etcd"); err != nil || r.code != 1 ||
		!strings.Contains(r.stderr, other) || strings.Contains(r.stdout, "Deleted") {
		t.Errorf("epx down --destroy: %+v; the data: %v", r, err)
	}

	write()
	u.expect(0, "Deleted all instances and data.", "down", "--destroy")
	u.noInstanceIsLeft()
}
