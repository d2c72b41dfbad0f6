package main

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/chromedp/cdproto/target"
	"github.com/chromedp/chromedp"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/through"
)

// triesPerLoad ends a load after it has failed in two sessions, so that a row ends in time.
const triesPerLoad = 2 * triesPerSession

const chromiumLog = "chromium.log"

// costlyFeatures are the features of Chromium that start processes or frames for the controls of
// each window and for each navigation. They would take most of the CPU time.
const costlyFeatures = "InitialWebUI,WebUIReloadButton,WebUIOmniboxPopup,WebUIOmniboxAimPopup,WebUIOmniboxFullPopup,PreloadTopChromeWebUI," +
	"SpareRendererForSitePerProcess,BackForwardCache,RenderDocument,ProactivelySwapBrowsingInstance,Translate,OptimizationHints,MediaRouter"

// runBrowser loads the documents in one Chromium, which has a context for each client.
func (w *world) runBrowser(ctx context.Context, via *route, got *result) error {
	return harness.InSandbox(func(s *harness.Sandbox) error {
		chromium, err := w.startChromium(ctx, s, via)
		if err != nil {
			return err
		}

		var loads atomic.Int64
		err = harness.Each(ctx, w.clients, w.clients, func(int) error {
			v := &visitor{world: w, via: via}
			defer v.endSession()
			for number := loads.Add(1); number <= int64(w.samples); number = loads.Add(1) {
				p, err := v.load(chromium, fmt.Sprint("https://", shopHost, documentPath, number))
				if err != nil {
					return err
				}
				got.addPage(p)
			}
			return nil
		})
		if err != nil && ctx.Err() == nil {
			return fmt.Errorf("%w; the log of Chromium ends with:\n%s", err, endOfFile(s.File(chromiumLog)))
		}
		return err
	})
}

func endOfFile(name string) []byte {
	const size = 2000
	text, _ := os.ReadFile(name) // It only explains an error.
	return text[max(0, len(text)-size):]
}

// startChromium returns the context of a browser that ends with the sandbox. The browser resolves no
// names, and chromedp turns off its background requests. It trusts the keys of the certificates instead
// of ignoring certificate errors, because it caches nothing from a connection with such an error.
func (w *world) startChromium(ctx context.Context, s *harness.Sandbox, via *route) (context.Context, error) {
	trusted := []*x509.Certificate{w.certificate}
	for block, rest := pem.Decode(via.gatewayCA); block != nil; block, rest = pem.Decode(rest) {
		authority, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, err
		}
		trusted = append(trusted, authority)
	}

	options := append(chromedp.DefaultExecAllocatorOptions[:],
		chromedp.DisableGPU, chromedp.Flag("disable-quic", true), chromedp.Flag("disable-component-update", true),
		chromedp.Flag("host-resolver-rules", "MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"), chromedp.WindowSize(200, 200),
		chromedp.Flag("disable-features", costlyFeatures), chromedp.Flag("disable-site-isolation-trials", true),
		chromedp.Flag("enable-logging", true), chromedp.Flag("log-file", s.File(chromiumLog)),
		chromedp.StartTimeout(time.Minute), chromedp.Env("XDG_CONFIG_HOME="+s.Dir))
	for arg := range strings.FieldsSeq(through.ChromiumArgs("direct://", trusted)) {
		name, value, _ := strings.Cut(strings.TrimPrefix(arg, "--"), "=")
		options = append(options, chromedp.Flag(name, value))
	}

	allocator, stopAllocator := chromedp.NewExecAllocator(ctx, options...)
	chromium, stop := chromedp.NewContext(allocator)
	s.OnClose(func() error {
		stop()
		stopAllocator()
		return nil
	})
	if err := chromedp.Do(chromium); err != nil {
		return nil, fmt.Errorf("starting Chromium: %w", err)
	}
	return chromium, nil
}

// visitor loads one document after the other.
type visitor struct {
	*world
	via *route
	// tab is nil between two sessions.
	tab *tab
}

// load loads a document. It starts a new session after two failed tries, and after a document that
// was rejected or whose response said that the session has moved to another exit. The time of the
// page leaves out the start of a context, which needs only the CPU.
func (v *visitor) load(chromium context.Context, url string) (p page, err error) {
	for failures := 0; !p.whole && p.tries < triesPerLoad; p.tries++ {
		if v.tab == nil {
			failures = 0
			if v.tab, err = v.openTab(chromium, v.via.newSession()); err != nil {
				return p, fmt.Errorf("opening a context of Chromium: %w", err)
			}
		}

		began := time.Now()
		p.whole = v.tab.load(url)
		p.took += time.Since(began)
		if !p.whole {
			failures++
		}

		if failures == triesPerSession || v.tab.mustEnd.Load() {
			v.endSession()
		}
	}
	return p, nil
}

func (v *visitor) endSession() {
	if v.tab != nil {
		v.tab.close()
		v.tab = nil
	}
}

// openTab gives the session a context with its own cookies and cache, and a port that adds the
// credentials of its proxy.
func (w *world) openTab(chromium context.Context, s session) (*tab, error) {
	portCtx, closePort := context.WithCancel(chromium)
	dial := func(ctx context.Context) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", s.proxy.Host)
	}
	port, err := through.OpenPort(portCtx, dial, s.proxy.User, through.OwnUser, func(err error) {
		if portCtx.Err() == nil {
			harness.Note("%s: the port of a session: %v", w.name, err)
		}
	})
	if err != nil {
		closePort()
		return nil, err
	}

	ctx, closeContext, err := newContext(chromium, port.Address.String())
	if err != nil {
		closePort()
		return nil, err
	}

	t := &tab{ctx: ctx, log: &w.log, session: s.id, close: func() {
		closePort() // A closing tab sends its paused requests without their audit numbers.
		closeContext()
	}}
	if err := t.record(); err != nil {
		t.close()
		return nil, err
	}
	return t, nil
}

// newContext returns a tab in a new browser context. The tab is hidden, because drawing a window
// takes more CPU time than its loads.
func newContext(chromium context.Context, proxy string) (context.Context, context.CancelFunc, error) {
	created, err := chromedp.CallBrowser(chromium, target.CreateBrowserContext, target.CreateBrowserContextParams{
		ProxyServer: proxy, ProxyBypassList: "<-loopback>",
	})
	if err != nil {
		return nil, nil, err
	}

	opened, err := chromedp.CallBrowser(chromium, target.CreateTarget, target.CreateTargetParams{
		URL: "about:blank", BrowserContextID: created.BrowserContextID, Hidden: new(true), Background: new(true),
	})
	if err != nil {
		return nil, nil, err
	}

	ctx, closeTab := chromedp.NewContext(chromium, chromedp.WithTargetID(opened.TargetID))
	return ctx, func() {
		closeTab()
		// The call fails only if the browser has ended.
		_, _ = chromedp.CallBrowser(chromium, target.DisposeBrowserContext, target.DisposeBrowserContextParams(created))
	}, nil
}
