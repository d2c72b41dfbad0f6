package walk

import (
	"fmt"
	"net/http"
	"testing"
)

// aiohttpRedirects prints where each of its URLs has led, and that page. Without trust_env, aiohttp
// ignores the proxy variables.
const aiohttpRedirects = `
import asyncio, sys, aiohttp

async def main():
    async with aiohttp.ClientSession() as client:
        for url in sys.argv[1:]:
            async with client.get(url) as response:
                print(response.url, await response.text(), end="")

asyncio.run(main())
`

func TestPorts_AiohttpFollowsARedirectToAnotherPortThroughTheProxy(t *testing.T) {
	r, isInside := newPublicRig(t, nil, python, "/usr/lib/python3/dist-packages/aiohttp/__init__.py")
	if !isInside {
		return
	}

	r.Handle("/redirect", func(w http.ResponseWriter, req *http.Request) {
		http.Redirect(w, req, req.FormValue("to"), http.StatusFound)
	})
	sh := r.shell(t, map[string]string{"crawl.py": aiohttpRedirects})
	sh.expect(t, fmt.Sprintf("export SSL_CERT_FILE='%s'", r.CAFile))

	const crawl = `epx run $LIST %s -- ` + python + ` crawl.py ` +
		`'https://site.test/redirect?to='{https://site.test:8443/a,http://site.test:8080/b,http://site.test:9080/c}`
	for name, flags := range map[string]string{"with inspection": "--inspect --max-lost 0", "in tunnels": ""} {
		t.Run(name, func(t *testing.T) {
			sh.expect(t, fmt.Sprintf(crawl, flags),
				"https://site.test:8443/a proxied", "http://site.test:8080/b proxied", "http://site.test:9080/c proxied")
		})
	}
	r.wantNoDirectRequest(t)
}
