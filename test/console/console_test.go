package console

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/timing"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

func TestConsole_InChromium(t *testing.T) {
	needsChromium(t)
	w := newWorld(t, 3)
	w.repeat(20*time.Millisecond, func() { w.fetch(w.env["ORIGIN"]) })
	w.repeat(time.Second, func() { w.fetch(w.env["ORIGIN"], "session=cart") })
	slow := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { <-t.Context().Done() }))
	t.Cleanup(slow.Close)
	w.repeat(time.Second, func() { w.fetch(slow.URL, "session=cart") })

	b := w.browse(w.link)

	b.visitEveryPage()
	timing.AtMost(t, "console_fresh_ban", b.findAndClearBan(), 3*time.Second)
	b.keepScrollFocusAndInput()
	b.copyWorkingSnippet()
	b.copyInspectedSnippet()
	b.scaleCordonAndRotate()
	b.surviveOperatorOutage()
	b.followBlockedSite()
	b.checkQuiet()

	w.browse(linkPattern.FindString(w.epx("console"))).awaitText("#tiles", "Available proxies")
	w.browse(w.link).awaitText("h1", "You need a new link")
	readOnly := w.browse(w.start("console", "--read-only"))
	readOnly.visit("/pools")
	readOnly.awaitText("main", "Rotation budget")
	readOnly.awaitValue("document.querySelector('main form') === null", "true")

	w.readWithoutWriting()
	w.limitToUsersPermissions()
}

func (b *browser) visitEveryPage() {
	member := b.members()[0]
	for _, width := range []int64{1440, 375} {
		b.do(chromedp.EmulateViewport(width, 800))
		for _, page := range [][3]string{
			{"/", "#tiles", "3 of 3 desired"}, {"/pools", "main", "3 ready of 3 desired"}, {"/sites", "#sites", "127.0.0.1 3 of 3"}, {"/principals", "#holders", "1 cart"},
			{"/costs", "#bill", "127.0.0.1"},
			{"/providers", "#providers", "local local Ready 1 of 1 3"}, {"/providers", "#backends", "as of"},
			{"/connect", "#matching", "3 available proxies match"}, {"/proxies", "#proxies", member.ExitAddress},
			{"/proxies/default/" + member.Name, "#conditions", "Healthy True ProbeSucceeded"},
		} {
			// The first link leads to the page that is already open, so its text does not show that
			// the new one has loaded.
			b.awaitValue("window.previousPage = true", "true")
			b.click(fmt.Sprintf("a[href$=%q]", page[0]))
			b.awaitValue("'previousPage' in window", "false")
			b.awaitText(page[1], page[2])
			b.awaitValue("document.documentElement.scrollWidth <= innerWidth", "true")
		}
		b.awaitText("#events tbody", "ago")
	}

	b.do(chromedp.EmulateViewport(1360, 900))
	b.visit("/proxies")
	b.awaitText("#proxies", member.ExitAddress)
	b.awaitValue("(table => table.scrollWidth <= table.clientWidth)(document.querySelector('#proxies .scroll'))", "true")
	b.do(chromedp.EmulateViewport(1440, 900))

	const background = "getComputedStyle(document.body).backgroundColor"
	b.awaitValue(background, "rgb(245, 246, 250)")
	b.click("#theme")
	b.visit("/")
	b.awaitValue(background, "rgb(13, 15, 22)")

	b.awaitValue("parseInt(document.querySelector('#tiles a:nth-child(2) b').innerText) > 0", "true")
	b.awaitText("#tiles", "1 open connection, 1 lease")
}

// findAndClearBan reports a ban, and then clears it using only the keyboard. It returns how long
// the open page took to show the ban.
func (b *browser) findAndClearBan() time.Duration {
	member := b.members()[0]
	b.visit("/sites")
	b.awaitText("#cooldowns", "Nothing is in cooldown")

	began := time.Now()
	b.must(b.api.ReportProxy(b.Context(), member.Namespace, member.Name, client.Report{Result: client.ResultBanned, Target: "shop.example"}))
	b.awaitText("#cooldowns", "shop.example "+member.Name+" "+member.ExitAddress+" Banned")
	b.awaitText("#sites", "shop.example 2 of 3")
	took := time.Since(began)

	eventually.True(b, "the tab key reaches the button", func() bool {
		b.press(kb.Tab)
		focused, _ := b.eval("document.activeElement.innerText")
		return focused == "Clear"
	})
	b.press(kb.Enter)
	b.awaitText("dialog[open]", "Clear the cooldown of "+member.Name+"?")
	b.press(kb.Escape)
	b.awaitRefresh()

	if b.cooldowns("shop.example") != 1 {
		b.Error("the cancelled action was performed")
	}

	b.press(kb.Enter)
	b.awaitText("dialog[open]", "Clear the cooldown")
	b.press(kb.Tab + kb.Enter)
	b.awaitText("#cooldowns", "Nothing is in cooldown")
	if b.cooldowns("shop.example") != 0 {
		b.Error("the cooldown is still there")
	}
	return took
}

// awaitRefresh waits until the traffic has changed the page.
func (b *browser) awaitRefresh() {
	b.awaitValue(fmt.Sprintf("document.querySelector('main').innerText !== %q", b.awaitText("main", "")), "true")
}

func (b *browser) keepScrollFocusAndInput() {
	b.do(chromedp.EmulateViewport(375, 300))
	b.visit("/proxies?sort=-bytes")
	b.click("#search input")
	b.press("pool=none")
	b.awaitText("#proxies", "No proxy matches")
	b.press(strings.Repeat(kb.Backspace, 4) + "shop")
	b.awaitText("#proxies", "All 3")
	const state = "[scrollY, document.querySelector('.scroll').scrollLeft, document.activeElement.value, location.search].join(' ')"
	const want = "150 120 pool=shop ?sort=-bytes&q=pool%3Dshop"

	b.awaitValue("scrollTo(0, 150), document.querySelector('.scroll').scrollLeft = 120, "+state, want)
	b.awaitRefresh()
	b.awaitValue(state, want)
	b.do(chromedp.EmulateViewport(1440, 900))
}

func (b *browser) copyWorkingSnippet() {
	gateway, _ := url.Parse(b.env["EGRESS_GATEWAY"])
	password, _ := gateway.User.Password()

	b.visit("/connect")
	b.do(chromedp.SendKeys(chromedp.CSS("[name='attr.country']"), "de"), chromedp.SendKeys(chromedp.CSS("[name=session]"), "copied"),
		chromedp.SendKeys(chromedp.CSS("[name=url]"), b.env["ORIGIN"]+"/"))
	b.awaitText("#snippet", "default,country=de,session=copied:PASSWORD@"+gateway.Host+"' \\ '"+b.env["ORIGIN"]+"/'")

	b.click("#copy")
	exit, err := exec.Command("sh", "-c", b.awaitValue("navigator.clipboard.readText()", password)).Output()
	b.must(err)

	session, err := b.api.Session(b.Context(), "copied")
	if b.must(err); string(exit) != session.Proxy.ExitAddress {
		b.Errorf("the snippet printed %q, and its session has the exit %s", exit, session.Proxy.ExitAddress)
	}

	hidden := fmt.Sprintf("!document.documentElement.outerHTML.includes(%q)", password)
	b.awaitValue(hidden, "true")
	b.click("#reveal")
	b.awaitText("#snippet", password)
	b.click("#reveal")
	b.awaitValue(hidden, "true")
}

func (b *browser) copyInspectedSnippet() {
	b.visit("/connect?url=" + url.QueryEscape(b.env["HTTPS_ORIGIN"]+"/"))
	b.do(chromedp.SendKeys(chromedp.CSS("[name=inspection]"), kb.End))
	b.awaitText("#snippet", "default,mirror:PASSWORD@")

	ca := b.awaitValue("fetch(document.getElementById('ca').href).then((response) => response.text())", "BEGIN CERTIFICATE")
	b.must(os.WriteFile(filepath.Join(b.dir, "egress-ca.pem"), []byte(ca), 0o600))

	b.click("#copy")
	curl := exec.Command("sh", "-c", b.awaitValue("navigator.clipboard.readText()", "--cacert"))
	curl.Dir = b.dir
	page, err := curl.Output()
	if b.must(err); !strings.HasPrefix(string(page), "127.") {
		b.Errorf("the snippet printed %q instead of an exit", page)
	}
}

func (b *browser) scaleCordonAndRotate() {
	var pool v1alpha1.ProxyPool
	b.visit("/pools")
	b.do(chromedp.Focus(chromedp.CSS("[name=replicas]")))
	b.press(kb.ArrowUp + kb.Enter)
	b.confirm("Scale shop to 4?")
	b.until("the pool has grown", "shop", &pool, func() bool { return pool.Status.ReadyReplicas == 4 })
	b.awaitText("main", "4 ready of 4 desired")

	// A number field also accepts other spellings of a whole number.
	b.awaitValue(`(field => (field.value = "1e1", field.form.requestSubmit(), "sent"))(document.querySelector("[name=replicas]"))`, "sent")
	b.awaitText("dialog[open]", "Scale shop to 10?")
	b.click("dialog button:focus")

	var proxy v1alpha1.Proxy
	name := b.members()[0].Name
	b.visit("/proxies/default/" + name)
	b.click("[action$='/cordon'] button")
	b.confirm("Cordon " + name + "?")
	b.until("the proxy is cordoned", name, &proxy, func() bool { return proxy.Spec.Cordoned })
	b.awaitText("#head", "Cordoned")
	b.click("[action$='/uncordon'] button")
	b.awaitText("#head", "Available")
	b.click("[action$='/rotate'] button")
	b.confirm("Rotate " + name + "?")
	b.awaitText("main", name+" has left its pool")
	b.click("#gone a")
	b.awaitText("#proxies", "All 4")
	if members := b.members(); len(members) != 4 || slices.ContainsFunc(members, func(p client.Proxy) bool { return p.Name == name }) {
		b.Errorf("after the rotation of %s, the members are %v", name, members)
	}
}

func (b *browser) surviveOperatorOutage() {
	exit := b.members()[0].ExitAddress
	b.visit("/proxies")
	b.awaitText("#proxies", exit)

	var up struct{ PID int }
	b.must(json.Unmarshal([]byte(b.epx("up", "--detach", "-o", "json")), &up))
	child, err := exec.Command("pgrep", "-x", "-P", strconv.Itoa(up.PID), "operator").Output()
	b.must(err)
	operator, err := strconv.Atoi(strings.TrimSpace(string(child)))
	b.must(err)

	func() {
		b.must(syscall.Kill(operator, syscall.SIGSTOP))
		defer syscall.Kill(operator, syscall.SIGCONT)
		b.awaitText("#down", "The operator is not responding. This is the last data")
		b.awaitText("#proxies", exit)
	}()
	b.awaitText("#status", "Live")
}
