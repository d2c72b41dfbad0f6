package walk

import (
	"slices"
	"testing"
)

// plainPlaywright prints five pages. It knows no proxy, unless its argument names a session.
const plainPlaywright = `
import { execSync } from 'node:child_process';
import { chromium } from 'playwright-core';

const [session] = process.argv.slice(2);
const options = { ignoreHTTPSErrors: true };
if (session) {
  const { origin, username, password } = new URL(process.env.EGRESS_GATEWAY);
  options.proxy = { server: origin, username: decodeURIComponent(username) + ',session=' + session, password: decodeURIComponent(password) };
}

const browser = await chromium.launch({ executablePath: process.env.CHROMIUM });
const page = await (await browser.newContext(options)).newPage();
page.setDefaultTimeout(0);
for (let n = 1; n <= 5; n++) {
  console.log(await page.goto('https://site.test/' + n).then(() => page.innerText('body'), (error) => error.message).then((text) => text.trim()));
}
if (session) console.log(execSync('epx get leases').toString());
await browser.close();
`

func TestBrowsers_PlaywrightNeedsNoSettingForTheProxy(t *testing.T) {
	r, isInside := newPublicRig(t, nodeModules, "node", "npm", "chromium")
	if !isInside {
		return
	}

	pages := slices.Repeat([]string{"proxied"}, 5)
	for name, flags := range map[string]string{"its own gateway": "$LIST", "epx serve": ""} {
		t.Run(name, func(t *testing.T) {
			sh := r.shell(t, map[string]string{"crawl.mjs": plainPlaywright})
			sh.expect(t, `ln -s "$PREPARED" node_modules && export CHROMIUM=$(command -v chromium)`)
			if flags == "" {
				sh.expect(t, `epx serve $LIST >serve.log 2>&1 &
					until epx run -- curl -qsf http://site.test/; do kill -0 $! || exit; done`)
			}

			run := "epx run " + flags + " --inspect -- node crawl.mjs"
			sh.expect(t, run, pages...)
			sh.expect(t, run+" cart", append(pages, "…", "… cart …", "…")...)
		})
	}
	r.wantNoDirectRequest(t)
}
