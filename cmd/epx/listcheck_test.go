//go:build linux

package main

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/listtest"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/ports"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

func newListWorld(t *testing.T) *listtest.World {
	w, err := listtest.Start(t.Context(), ports.Address(t), filepath.Join(t.TempDir(), "ca.pem"))
	if err != nil {
		t.Fatal(err)
	}
	return w
}

func TestCheck_GivesTheCauseForEachOf200Entries(t *testing.T) {
	t.Parallel()
	tier.Full(t, "it waits for a probe's timeout")
	u, w := newUser(t), newListWorld(t)
	kinds := []listtest.Kind{w.Working, w.Closed, w.Silent, w.WrongPassword, w.OtherProtocol}
	var list strings.Builder
	for n := range 200 {
		list.WriteString(kinds[n%len(kinds)].Line(n))
	}

	var items []listtest.Item
	u.decode(&items, append([]string{"check", u.write("list.txt", list.String())}, w.Flags...)...)
	if len(items) != 200 {
		t.Fatalf("got %d results", len(items))
	}

	for n, it := range items {
		if kind := kinds[n%len(kinds)]; !kind.Matches(it) {
			t.Errorf("line %d: got %+v, want %+v", n+1, it, kind)
		}
	}
}

func TestCheck_PacesTheSiteShowsProgressAndReportsAfterCtrlC(t *testing.T) {
	t.Parallel()
	tier.Full(t, "it starts epx")
	u, w := newUser(t), newListWorld(t)
	var requests atomic.Int32
	site := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { requests.Add(1) }))
	defer site.Close()

	list := u.write("list.txt", w.Working.Line(1)+w.Working.Line(2)+w.Working.Line(3))
	term := u.inTerminal(100, 30, append([]string{
		"check", list, site.URL, "--rate=1/h", "--timeout=2m", "--write-working=good.txt",
	}, w.Flags...)...)
	term.shows(`Probing \[=+\] 3 of 3`, `Asking the site \[=+ +\] 1 of 3`)
	term.press("\x03")
	term.shows(`At the site: 1 served`)
	term.cmd.Wait()
	if _, err := os.Stat(filepath.Join(u.home, "good.txt")); err == nil || requests.Load() != 1 {
		t.Errorf("want one request and no file, got %d and the error %v", requests.Load(), err)
	}
}

func TestServe_StartsFromTheLastGoodListAndShowsItsDeadEntry(t *testing.T) {
	t.Parallel()
	tier.Full(t, "it starts epx three times")
	u, w := newUser(t), newListWorld(t)
	var status atomic.Int32
	vendor := httptest.NewServer(http.HandlerFunc(func(out http.ResponseWriter, _ *http.Request) {
		out.WriteHeader(int(status.Load()))
		io.WriteString(out, w.Working.Line(1)+w.Closed.Line(2)+"socks4://"+w.Closed.Line(3))
	}))
	defer vendor.Close()
	serve := append(append([]string{"serve", "--detach", "--skip-invalid", "--proxies", vendor.URL + "/list"},
		w.Flags...), u.listen...)
	status.Store(http.StatusOK)
	u.expect(0, "line 3: the scheme", serve...)
	u.epx("down")
	saved := filepath.Join(u.dir, "last-list.json")
	if info, err := os.Stat(saved); err != nil || info.Mode() != 0o600 {
		t.Errorf("the copy is not private: %v, %v", info, err)
	}
	status.Store(http.StatusForbidden)
	u.expect(1, "403 Forbidden", serve...)

	status.Store(http.StatusServiceUnavailable)
	u.epx(serve...)
	for text, command := range map[string]string{
		"503 Service": "status", " Ready ": "get proxies",
		" Failing ": "get proxies", "connection refused": "get proxies",
	} {
		eventually.True(t, "epx "+command+" with "+text, func() bool {
			return strings.Contains(u.run("", strings.Fields(command)...).stdout, text)
		})
	}
	u.epx("down", "--destroy")
	if _, err := os.Stat(saved); err == nil {
		t.Error("--destroy has kept the copy")
	}
}
