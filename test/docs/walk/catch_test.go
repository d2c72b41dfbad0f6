package walk

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/isolated"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/publicsite"
)

// blindClients are programs that ignore the proxy variables, by their file names. Each prints its page.
var blindClients = map[string]string{
	"with_aiohttp.py": `
import asyncio, aiohttp
async def main():
    async with aiohttp.ClientSession() as client, client.get("https://site.test/aiohttp") as response:
        print(await response.text())
asyncio.run(main())`,
	"with_urllib3.py": `
import urllib3
print(urllib3.PoolManager().request("GET", "https://site.test/urllib3").data.decode())`,
	"with-fetch.mjs": `console.log(await (await fetch('https://site.test/fetch')).text());`,
	"Crawl.java": `
import java.net.http.*;
public class Crawl {
    public static void main(String[] args) throws Exception {
        var request = HttpRequest.newBuilder(java.net.URI.create("https://site.test/java")).build();
        System.out.println(HttpClient.newHttpClient().send(request, HttpResponse.BodyHandlers.ofString()).body());
    }
}`,
	"with-crawlee.mjs": `
import { HttpCrawler } from '@crawlee/http';
await new HttpCrawler({
  respectRobotsTxtFile: true,
  additionalMimeTypes: ['text/plain'],
  requestHandler: ({ body }) => console.log(body.toString()),
}).run(['https://site.test/crawlee']);`,
}

func TestClientGuide_UnchangedClientsReachNoSiteDirectly(t *testing.T) {
	root, _ := readerEnvironment(t)
	const modules, clientsDir = "/usr/lib/python3/dist-packages/", "TEST_CLIENTS"
	require(t, "node", "npm", "ps", "java", "chromium", "setpriv", python, modules+"aiohttp/__init__.py")
	if !isolated.Inside() { // npm needs the network.
		dir := installClients(t).dir
		// Debian has changed its urllib3 to trust only the system's bundle.
		const copyUrllib3 = `cp -r "$("$1")"/lib/python3.??/site-packages/urllib3 "$2"`
		if out, err := exec.Command("sh", "-c", copyUrllib3, "sh", filepath.Join(root, "hack/python-env"), dir).CombinedOutput(); err != nil {
			t.Fatalf("urllib3 needs micromamba: %v: %s", err, out)
		}
		t.Setenv(clientsDir, dir)
		isolated.Rerun(t)
		return
	}

	site := publicsite.Start(t)
	for name, source := range blindClients {
		site.Write(t, name, source)
	}
	const setUp = `cp -r "$1" "$2/urllib3" . && mkdir node_modules && mount --bind "$2/node_modules" node_modules`
	prepare := exec.Command("sh", "-c", setUp, "sh", filepath.Join(root, "bin/epx"), os.Getenv(clientsDir))
	prepare.Dir = site.Dir
	if out, err := prepare.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	t.Cleanup(func() { exec.Command("umount", filepath.Join(site.Dir, "node_modules")).Run() })

	for _, user := range []string{"0", "65534"} {
		for _, command := range []string{
			"--inspect -- " + python + " with_aiohttp.py",
			"--inspect -- " + python + " with_urllib3.py",
			"--inspect -- env -u NODE_USE_ENV_PROXY node with-fetch.mjs",
			"--inspect -- java Crawl.java",
			"--inspect -- env -u NODE_USE_ENV_PROXY CRAWLEE_STORAGE_DIR=$HOME/storage node with-crawlee.mjs",
			// Chromium knows neither the CA nor the site's certificate.
			"--mirror -- chromium --headless --no-sandbox --no-proxy-server --ignore-certificate-errors " +
				"--disable-background-networking --disable-component-update --dump-dom https://site.test/chromium",
		} {
			const script = `export HOME=$(mktemp -d); trap 'rm -rf "$HOME"' EXIT; ./epx run "$@" `
			cmd := exec.CommandContext(t.Context(), "setpriv", slices.Concat(
				[]string{"--reuid", user, "--regid", user, "--clear-groups", "sh", "-c", script + command, "sh"}, site.Flags)...)
			cmd.Dir, cmd.Env = site.Dir, []string{"PATH=" + os.Getenv("PATH")}
			if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), "proxied\n") {
				t.Errorf("as the user %s, epx run %s: %v\n%s", user, command, err, out)
			}
		}
	}

	if direct := site.Paths("direct"); len(direct) > 0 || !slices.Contains(site.Paths("proxied"), "/robots.txt") {
		t.Errorf("the site has got %q directly, and %q through the proxy", direct, site.Paths("proxied"))
	}
}
