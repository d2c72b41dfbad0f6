//go:build linux

package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
)

// serveDemo runs epx serve --demo in the background. Every call starts a new process.
func (u *user) serveDemo(flags ...string) result {
	u.t.Helper()
	r := u.run("", append(append([]string{"serve", "--demo", "--detach"}, u.listen...), flags...)...)
	if r.code != 0 {
		u.t.Fatalf("epx serve %q: %+v", flags, r)
	}

	var env map[string]string
	u.decode(&env, "env")
	u.origin = env["ORIGIN"]
	return r
}

// names returns those that epx get lists of a kind.
func (u *user) names(kind string) string {
	u.t.Helper()
	var objects []struct{ Metadata struct{ Name string } }
	u.decode(&objects, "get", kind)
	var names []string
	for _, o := range objects {
		names = append(names, o.Metadata.Name)
	}
	return strings.Join(names, " ")
}

// keepTunnel opens one tunnel to a site, and returns a function that fetches a page through it.
func keepTunnel(t *testing.T, proxyURL, site string) (fetch func() error) {
	via, _ := url.Parse(proxyURL)
	conn, err := net.Dial("tcp", via.Host)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })

	responses, address := bufio.NewReader(conn), strings.TrimPrefix(site, "http://")
	login := &http.Request{Header: http.Header{}}
	password, _ := via.User.Password()
	login.SetBasicAuth(via.User.Username(), password)
	fmt.Fprintf(conn, "CONNECT %s HTTP/1.1\r\nHost: %[1]s\r\nProxy-Authorization: %s\r\n\r\n",
		address, login.Header.Get("Authorization"))
	if res, err := http.ReadResponse(responses, &http.Request{Method: http.MethodConnect}); err != nil ||
		res.StatusCode != http.StatusOK {
		t.Fatalf("opening a tunnel: %v, %v", res, err)
	}

	return func() error {
		fmt.Fprintf(conn, "GET / HTTP/1.1\r\nHost: %s\r\n\r\n", address)
		res, err := http.ReadResponse(responses, nil)
		if err != nil {
			return err
		}
		_, err = io.Copy(io.Discard, res.Body)
		return errors.Join(err, res.Body.Close())
	}
}

func TestServe_ACreatedSiteAppliesAtOnceClosesNoConnectionAndSurvivesARestart(t *testing.T) {
	t.Parallel()
	u := newUser(t)
	u.serveDemo()
	u.origin = servers.Site(t, "127.0.0.2:0", servers.EchoExit)
	via := u.epx("url", "--inspect")
	throughTunnel := keepTunnel(t, u.epx("url"), u.origin)
	u.origin += "/logo.png"
	expectRefused := func(want bool) {
		t.Helper()
		if _, err := u.exit(via); (err != nil) != want || want && !strings.HasPrefix(err.Error(), "403") {
			t.Fatalf("the image gets the error %v, but refused should be %t", err, want)
		}
	}
	for range 3 {
		u.expect(0, "Created the site shop.", "create", "site", "shop", "--host=127.0.0.2",
			"--refuse=image", "--rate=100/s", "--cooldown=1m", "--banned-text=captcha")
		expectRefused(true)
		u.expect(0, "Deleted the site shop.", "delete", "site", "shop")
		expectRefused(false)
	}
	u.epx("create", "site", "shop", "--host=127.0.0.2", "--refuse=image")
	u.epx("create", "budget", "all", "--limit=1G/day")
	if err := throughTunnel(); err != nil {
		t.Errorf("the tunnel from before the changes: %v", err)
	}

	image := u.origin
	u.killAll()
	u.serveDemo()
	u.origin = image
	expectRefused(true)
	u.in(t, "EDITOR=sed -i s/image/font/").expect(0, `spec.refuse: ["image"] -> ["font"]`, "edit", "site", "shop")
	expectRefused(false)
	if log, _ := os.ReadFile(filepath.Join(u.dir, "logs/epx.log")); strings.Contains(string(log), "Warning") {
		t.Errorf("epx serve has logged:\n%s", log)
	}
	u.expect(0, "Deleted all data.", "down", "--destroy")
}

func TestServe_CommandsChangeOnlyValidObjectsThatNoFileHas(t *testing.T) {
	t.Parallel()
	u := newUser(t)
	if err := errors.Join(os.Mkdir(u.home+"/served", 0o700), os.Mkdir(u.home+"/applied", 0o700)); err != nil {
		t.Fatal(err)
	}
	file := u.write("served/budget.yml", budgetOf("1G"))
	u.write("served/notes.txt", "no manifest")
	u.serveDemo("-f", "served", "--namespace=crawl")
	u.epx("create", "token", "team")

	editor := u.in(t, "EDITOR=true")
	for _, command := range []string{
		"create budget traffic --limit=9G/day", "edit budget traffic",
		"delete budget traffic", "apply -f served",
	} {
		editor.expect(2, "edit "+file, strings.Fields(command)...)
	}

	u.write("applied/a.yaml", siteWithRule("418"))
	u.write("applied/b.yaml", strings.NewReplacer("traffic", "own", "1G", "many").Replace(budgetOf("1G")))
	u.expect(2, "Budget own: spec.maxBytes: ", "apply", "-f", "applied")
	u.write("applied/b.yaml", strings.Replace(budgetOf("2G"), "traffic", "own", 1))
	u.expect(0, "Site shop is valid\nBudget own is valid", "apply", "-f", "applied", "--dry-run")
	u.expect(0, "Site shop is valid", "apply", "-f", "applied", "-f", "applied/a.yaml", "--dry-run")
	u.write("other.yaml", siteWithRule("419"))
	u.expect(2, "other.yaml: Site shop: metadata.name: another Site in applied/a.yaml has the same name",
		"apply", "-f", "applied", "-f", "other.yaml")
	u.write("other.yaml", strings.Replace(siteWithRule("419"), "rules:", "rulez:", 1))
	u.expect(2, "other.yaml: Site shop: spec.rulez: ", "apply", "-f", "other.yaml")
	u.expect(2, "Site bad.example: spec.controlPath: ", "create", "site", "bad.example", "--control-path=index.html")
	u.expect(2, "stores only Sites and Budgets", "apply", "-f", "applied", "-f",
		u.write("secret.yaml", "{apiVersion: v1, kind: Secret, metadata: {name: s}}"))
	u.epx("create", "token", "alice")
	var env map[string]string
	u.decode(&env, "env", "--as=alice")
	remote := newUser(t).in(t, "EGRESS_API="+env["EGRESS_API"], "DISCOVERY_TOKEN="+env["DISCOVERY_TOKEN"])
	remote.expect(3, "on the host of epx up or epx serve", "create", "site", "remote.example")
	remote.expect(3, "on the host of epx up or epx serve", "delete", "budget", "crawl/traffic")
	remote.epx("status")
	if got := u.names("sites") + "; " + u.names("budgets"); got != "; traffic" {
		t.Fatalf("after commands that change nothing, the objects are %q", got)
	}

	// A typo in a file holds back only the files.
	u.write("served/typo.yaml", siteWithRule("99"))
	u.awaitText(true, "typo.yaml:7", "status")
	u.expect(0, "Site shop applied\nBudget own applied", "apply", "-f", "applied")
	u.expect(0, "crawl/shop", "get", "sites")
	u.expect(1, "already exists", "create", "site", "shop", "--host=shop.example")
	u.run("", "create", "budget", "own", "--limit=3G/month").reads(t, 0,
		"spec.maxBytes: 2G -> 3G", "still covers only the traffic of team")
	u.run("", "create", "budget", "own", "--limit=3G/month", "--attr=source=none").reads(t,
		0, "Warning: the budget own no longer covers proxy")
	u.expect(4, "there is no budget other", "delete", "budget", "own", "other")
	u.expect(0, "typo.yaml:7", "status")

	// What another command changes while the editor is open stays.
	script := u.write("editor", `"`+binaries+`/epx" create budget own --limit=4G/month && sed -i s/none/list/ "$1"`)
	u.in(t, "EDITOR=sh '"+script+"'").epx("edit", "budget", "own")
	if spec := u.budget("crawl/own").Spec; spec.MaxBytes != "4G" || spec.Selector["source"] != "list" {
		t.Errorf("one of two changes is lost in %+v", spec)
	}

	// A file takes an object over.
	taken := u.write("served/typo.yaml", strings.Replace(budgetOf("5G"), "traffic", "own", 1))
	u.awaitFile(filepath.Join(u.dir, "loaded.json"), taken)
	u.expect(0, "5G/month", "get", "budgets")
	u.expect(2, "edit "+taken, "create", "budget", "own", "--limit=4G/month")
	if err := os.Remove(file); err != nil {
		t.Fatal(err)
	}
	u.awaitFile(filepath.Join(u.dir, "logs/epx.log"),
		"the budget crawl/traffic no longer limits anything, because it has gone from "+file)

	// The stored object returns when that file goes.
	if err := os.Remove(taken); err != nil {
		t.Fatal(err)
	}
	u.awaitFile(filepath.Join(u.dir, "logs/epx.log"), "the budget crawl/own no longer comes from "+taken)

	// The next list would come from another gateway.
	u.expect(2, "leave one of them out", "create", "budget", "own",
		"--limit=1G/month", "--data-dir", u.dir, "--api=http://127.0.0.1:1")
}

func TestServe_ADroppedBudgetReachesTheEventLogAndTheWebhook(t *testing.T) {
	t.Parallel()
	chat := &receiver{}
	server := httptest.NewServer(chat)
	defer server.Close()
	u := newUser(t)
	if err := os.Mkdir(u.home+"/served", 0o700); err != nil {
		t.Fatal(err)
	}
	budget := func(name string) string {
		return u.write("served/"+name+".yaml",
			"{apiVersion: crawl.example.com/v1alpha1, kind: Budget, metadata: {name: "+
				name+"}, spec: {maxBytes: 1G, period: Day}}")
	}
	first, second := budget("first"), budget("second")
	u.serveDemo("-f", "served", "--notify-url", server.URL)

	if err := os.Rename(first, first+".off"); err != nil {
		t.Fatal(err)
	}
	byReload := "Warning: the budget default/first no longer limits anything, because it has gone from " + first
	chat.await(t, greeting, byReload)
	u.expect(0, byReload, "logs", "events")

	u.epx("down")
	u.serveDemo("--force", "--notify-url", server.URL)
	byStart := "Warning: the budget default/second no longer limits anything. The last start had it from " + second
	chat.await(t, greeting, byReload, byStart)
	u.expect(0, byStart, "logs", "events")
}

func TestServe_ChangesAtOnceLoseNone(t *testing.T) {
	t.Parallel()
	u := newUser(t)
	u.serveDemo()
	var commands sync.WaitGroup
	for name := range strings.FieldsSeq("a b c d e f") {
		commands.Go(func() { u.expect(0, "Created", "create", "budget", name, "--limit=1G/day") })
	}

	commands.Wait()
	if got := u.names("budgets"); got != "a b c d e f" {
		t.Errorf("the budgets are %q", got)
	}
}

func TestServe_AKillDuringAChangeLeavesTheOldOrTheNewObject(t *testing.T) {
	t.Parallel()
	u := newUser(t)
	u.serveDemo()
	u.epx("create", "budget", "all", "--limit=1G/day")
	stored := filepath.Join(u.dir, "manifests/objects.json")

	// The command is killed after its write, while it holds the lock and waits for epx serve.
	u.signal("epx", syscall.SIGSTOP)
	u.expect(1, "the change is saved, but epx serve has not confirmed it", "create",
		"budget", "all", "--limit=2G/day", "--timeout=10ms")
	command := u.command("create", "budget", "all", "--limit=3G/day", "--data-dir", u.dir)
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	u.awaitFile(stored, "3G")
	u.killAll()
	_ = command.Wait() // It was killed.
	// A command that is killed during its write leaves this.
	if err := os.WriteFile(filepath.Join(u.dir, "manifests/objects.partial"),
		[]byte(`{"apiVersion": "v1", "it`), 0o600); err != nil {
		t.Fatal(err)
	}
	u.serveDemo()
	u.expect(0, "spec.maxBytes: 3G -> 4G", "create", "budget", "all", "--limit=4G/day")

	u.epx("down")
	if err := os.Truncate(stored, 100); err != nil {
		t.Fatal(err)
	}
	u.expect(1, stored, "serve", "--detach")
}

func TestServe_AFullDiskKeepsTheOldObject(t *testing.T) {
	t.Parallel()
	u := withDisk(t, "size=30m")
	u.serveDemo()
	u.epx("create", "budget", "all", "--limit=1G/day")
	filler := u.dir + "/filler"
	if err := os.WriteFile(filler, make([]byte, 30<<20), 0o600); !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("filling the disk: %v", err)
	}

	u.expect(1, "no space left on device; nothing was changed", "create", "budget", "all", "--limit=2G/day")
	if err := os.Remove(filler); err != nil {
		t.Fatal(err)
	}
	u.expect(0, "spec.maxBytes: 1G -> 3G", "create", "budget", "all", "--limit=3G/day")
}

func TestServe_AStartNamesWhatItDropsAndASecondOneWhatDiffers(t *testing.T) {
	t.Parallel()
	u := newUser(t)
	budget, site := u.write("budget.yaml", budgetOf("1G")), u.write("site.yaml", siteWithRule("418"))
	u.serveDemo("-f", "budget.yaml", "--save")
	u.epx("down")
	u.expect(2, "add -f "+budget, "serve", "--detach", "-f", "site.yaml")
	u.serveDemo("-f", "site.yaml", "--tier=1", "--force").reads(t, 0,
		"Warning: -f replaces the saved files, so this start lacks "+budget,
		"Warning: the budget default/traffic no longer limits anything. The last start had it from "+budget)

	for _, flags := range []string{"", "--demo", "-f ./site.yaml --tier 1",
		"--no-learning=false --namespace=default", strings.Join(u.listen, " "),
		"--probe-interval=30s"} {
		u.expect(0, "is already running", strings.Fields("serve --detach "+flags)...)
	}
	u.run("", "serve", "--detach", "--tier=2", "--no-learning").reads(t, 1,
		"was not started with this --no-learning, --tier, so nothing has changed",
		"down, and then repeat this command", "Also give it the running one's --filename,")
	u.run("", "serve", "--detach", "-f", "budget.yaml").reads(t, 1,
		"this --filename", "running one's --tier,", site, "apply -f FILE")
	u.expect(1, "this --probe-interval", "serve", "--detach", "--probe-interval=5m")
	u.expect(0, "Saved the flags", "serve", "--detach", "--tier=1", "--save")

	u.epx("down")
	if r := u.serveDemo("-f", "."); strings.Contains(r.stderr, "Warning") || !strings.Contains(r.stderr, "--tier=1") {
		t.Errorf("a start with the directory of all files prints %s", r.stderr)
	}
	u.expect(0, "is already running", "serve", "--detach", "--tier=1")
}
