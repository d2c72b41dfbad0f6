//go:build linux

package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/isolated"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

func TestCreatePool_AvoidsOrNamesAPortThatAnotherProgramHas(t *testing.T) {
	tier.Full(t, startsItsOwn)
	if !isolated.Inside() {
		isolated.Rerun(t)
		return
	}

	servers.Listen(t, ":3128") // as Squid would
	u := newUser(t)
	if err := os.MkdirAll(u.dir, 0o700); err != nil {
		t.Fatal(err)
	}

	u.write(".local/share/epx/providers.yaml", `providers:
- {name: local, type: local, local: {stateDir: "`+u.dir+`/proxies", allowDestinations: [127.0.0.0/8], pool: [{listen: 127.80.0.0/29}]}}
- {name: moved, type: local, local: {stateDir: "`+u.dir+`/moved", pool: [{listen: 127.81.0.1, exit: 192.0.2.1}]}}`)
	u.up()
	create := "create pool --timeout=1m --probe-url=" + startSite(t)
	u.run("", strings.Fields(create+" --provider=local free")...).reads(t, 0, "listen on port 3129")

	for flags, cause := range map[string]string{
		" --provider=local taken --port=3128": "address already in use",
		" --provider=moved elsewhere":         "cannot assign requested address",
	} {
		u.run("", strings.Fields(create+flags)...).reads(t, 1, cause, "The operator keeps trying")
	}
}

// move renames the data directory, and makes later commands use the new path.
func (u *user) move() (old string) {
	old = u.dir
	u.dir = filepath.Join(u.home, `moved: "#1"`)
	u.env = append(u.env, "EPX_DATA_DIR="+u.dir)
	if err := os.Rename(old, u.dir); err != nil {
		u.t.Fatal(err)
	}
	return old
}

func TestUp_WorksAtAnotherPath(t *testing.T) {
	tier.Full(t, startsItsOwn)
	t.Parallel()
	u := startDemo(t)
	u.epx("create", "pool", "de")
	u.epx("down")
	old := u.move()
	u.up()
	eventually.Succeeds(t, "the pool working", func() error {
		_, err := u.exit(u.epx("url"))
		return err
	})

	u.epx("down", "--destroy")
	if _, err := os.Stat(old); !os.IsNotExist(err) {
		t.Errorf("the old path is in use again: %v", err)
	}
	u.nothingIsLeft()
}

func TestServe_WorksAtAnotherPath(t *testing.T) {
	t.Parallel()
	u := newUser(t)
	serve := append([]string{"serve", "--demo", "--detach"}, u.listen...)
	u.epx(serve...)
	u.epx("ban", u.ready(3)[0].Name, "--target", "shop.example")
	url := u.epx("url")
	u.epx("down")
	u.move()
	u.epx(serve...)
	u.expect(0, "shop.example", "get", "cooldowns")
	u.expect(0, url, "url")
	u.epx("down", "--destroy")
	u.nothingIsLeft()
}
