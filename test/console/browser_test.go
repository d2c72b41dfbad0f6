package console

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"

	cdpbrowser "github.com/chromedp/cdproto/browser"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/chromedp"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

// browser is a tab of a new Chromium that has followed a link to a console.
type browser struct {
	*world
	tab    context.Context
	origin string
	// home is the secret path of the pages, and empty if the link has not signed the browser in.
	home string

	mu                 sync.Mutex
	messages, requests []string
}

func (w *world) browse(link string) *browser {
	b := &browser{world: w}
	b.origin, _, _ = strings.Cut(link, "/login")
	// chromedp turns off background requests, and the sandbox for root. This Chromium also resolves
	// no name.
	allocator, stop := chromedp.NewExecAllocator(context.Background(), append(chromedp.DefaultExecAllocatorOptions[:],
		chromedp.DisableGPU, chromedp.Flag("disable-quic", true), chromedp.Flag("disable-component-update", true), chromedp.Flag("no-proxy-server", true),
		chromedp.Flag("host-resolver-rules", "MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"), chromedp.Flag("hide-scrollbars", true),
		chromedp.StartTimeout(eventually.DefaultLimit), chromedp.Env("XDG_CONFIG_HOME="+w.dir))...)
	w.Cleanup(stop)
	b.tab, stop = chromedp.NewContext(allocator)
	w.Cleanup(stop)
	w.must(chromedp.Do(b.tab))

	messages, requests := chromedp.Console(b.tab), chromedp.Events(b.tab, network.RequestWillBeSent)
	go messages(func(m chromedp.ConsoleMessage, err error) bool {
		return err == nil && b.record(&b.messages, m.String())
	})
	go requests(func(e network.EventRequestWillBeSent, err error) bool {
		return err == nil && b.record(&b.requests, e.Request.URL)
	})

	_, err := chromedp.CallBrowser(b.tab, cdpbrowser.SetPermission, cdpbrowser.SetPermissionParams{
		Permission: &cdpbrowser.PermissionDescriptor{Name: "clipboard-read"}, Setting: cdpbrowser.PermissionSettingGranted,
	})
	w.must(err)

	b.do(chromedp.EmulateViewport(1440, 900), chromedp.Navigate(link))
	b.home = b.awaitValue("document.body.dataset.home ?? ''", "")
	return b
}

func (b *browser) record(in *[]string, text string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	*in = append(*in, text)
	return true
}

// checkQuiet fails if a page has logged anything, or has sent a request to another origin.
func (b *browser) checkQuiet() {
	b.mu.Lock()
	defer b.mu.Unlock()
	foreign := slices.DeleteFunc(slices.Clone(b.requests), func(url string) bool { return strings.HasPrefix(url, b.origin+"/") })
	if len(b.messages)+len(foreign) > 0 || len(b.requests) == 0 {
		b.Errorf("the browser logged %q, and sent %q of %d requests elsewhere", b.messages, foreign, len(b.requests))
	}
}

func (b *browser) do(steps ...chromedp.Action[chromedp.Void]) {
	b.Helper()
	ctx, cancel := context.WithTimeout(b.tab, eventually.DefaultLimit)
	defer cancel()
	b.must(chromedp.Do(ctx, steps...))
}

func (b *browser) visit(path string) { b.Helper(); b.do(chromedp.Navigate(b.origin + b.home + path)) }

// click clicks an element with the mouse. A navigation or refresh can invalidate the node that the
// selector has just matched. No event has been sent then, so click looks the element up again.
func (b *browser) click(selector string) {
	b.Helper()
	ctx, cancel := context.WithTimeout(b.tab, eventually.DefaultLimit)
	defer cancel()
	for {
		err := chromedp.Do(ctx, chromedp.Click(chromedp.CSS(selector)))
		if err == nil || !strings.Contains(err.Error(), "Could not find node with given id") {
			b.must(err)
			return
		}
	}
}

// press sends keys to the element that has the focus.
func (b *browser) press(keys string) { b.Helper(); b.do(chromedp.KeyEvent(keys)) }

// eval returns the value of a JavaScript expression as a string.
func (b *browser) eval(expression string) (string, error) {
	ctx, cancel := context.WithTimeout(b.tab, eventually.DefaultLimit)
	defer cancel()
	return chromedp.Run(ctx, chromedp.Evaluate[string]("(async () => String(await ("+expression+")))()", chromedp.EvalAwaitPromise))
}

// awaitValue waits until the value of expression contains want, ignoring how words are spaced, and
// returns that value.
func (b *browser) awaitValue(expression, want string) (got string) {
	b.Helper()
	eventually.Succeeds(b, expression, func() (err error) {
		if got, err = b.eval(expression); err == nil && !strings.Contains(strings.Join(strings.Fields(got), " "), want) {
			err = fmt.Errorf("%q is not in %q", want, got)
		}
		return err
	})
	return got
}

// awaitText waits until an element shows a text, and returns all of its text.
func (b *browser) awaitText(selector, text string) string {
	b.Helper()
	return b.awaitValue(fmt.Sprintf("document.querySelector(%q).innerText", selector), text)
}

// confirm waits for the dialog that asks question, and accepts it.
func (b *browser) confirm(question string) {
	b.Helper()
	b.awaitText("dialog[open]", question)
	b.click("dialog .primary")
}

func (b *browser) screenshot(file string) {
	b.Helper()
	png, err := chromedp.Run(b.tab, chromedp.FullScreenshot(100))
	b.must(err)
	b.must(os.WriteFile(file, png, 0o644))
}
