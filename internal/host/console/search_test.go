package console

import (
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

func TestSearch_IgnoresCaseAndListsAnExactMatchFirst(t *testing.T) {
	t.Parallel()
	x := newRig(t)
	for i := range 2 * rowsPerPage {
		x.put(fmt.Sprint("near-", i), fmt.Sprint("127.77.0.1", i))
	}
	x.put("wanted", "127.77.0.1", func(p *fleet.Proxy) { p.Attributes = map[string]string{"country": "is", "City": "berlin"} })
	x.open(nil)

	for search, found := range map[string]string{
		"country=IS": "All 1", "city=Berlin": "All 1", "http://user:secret@WANTED.proxies.test:3128/": "All 1",
		"127.77.0.1": fmt.Sprint("All ", 2*rowsPerPage+1),
	} {
		x.shows("/proxies?q="+url.QueryEscape(search), found, "Attributes wanted")
	}
}

func TestSearch_FindsAPastedLineAndDropsItsCredentials(t *testing.T) {
	t.Parallel()
	x := newRig(t)
	x.put("wanted", "192.0.2.1")
	x.put("other", "192.0.2.2")
	x.open(nil)

	const address = "wanted.proxies.test:3128"
	for _, line := range []string{
		address + ":user:SECRET", "user:SECRET:" + address, "user:SECRET@" + address, address + "@user:SECRET",
		"socks5://user:SECRET@" + address + "#name", "wanted.proxies.test,3128,user,SECRET", "wanted.proxies.test 3128 user SECRET",
		"user-" + strings.Repeat("long", 100) + ":SECRET@" + address,
		// An import would reject these.
		address + ":user:SECRET and more", "user:SECRET@" + address + " # a remark", "http://user:SECRET@wanted.proxies.test",
	} {
		query := "?q=" + url.QueryEscape(line)
		x.shows("/proxies"+query, "All 1", "Attributes wanted")
		for _, path := range []string{"/proxies", "/sites", "/costs"} {
			if resp, page := x.send("GET "+path+query, ""); strings.Contains(resp.Request.URL.String()+page, "SECRET") {
				t.Errorf("%s repeats the password of %s", path, line)
			}
		}
	}
}

func TestSearch_AcceptsValuesAsAListSpellsThem(t *testing.T) {
	t.Parallel()
	x := newRig(t)
	x.put("wanted", "192.0.2.1", func(p *fleet.Proxy) { p.Attributes["city"] = "sao-paulo" })
	x.put("other", "2001:db8::2", func(p *fleet.Proxy) { p.Attributes["city"] = "sao-luis" })
	x.open(nil)

	for search, found := range map[string]string{
		"São Paulo": "wanted", "city=São Paulo": "wanted", `city="São Paulo"`: "wanted", "city=sao paulo country=de": "wanted",
		"country=de paulo": "wanted", "Luís": "other", "2001:db8::2": "other", "2001:db8:": "other",
	} {
		x.shows("/proxies?q="+url.QueryEscape(search), "All 1", "Attributes "+found)
	}
	for _, search := range []string{"city=São", "東京", "city=東京"} {
		x.shows("/proxies?q="+url.QueryEscape(search), "No proxy matches")
	}
}

func TestSearch_FindsASiteByItsURLOrWithAccents(t *testing.T) {
	t.Parallel()
	x := newRig(t)
	x.put("a", "192.0.2.1")
	for _, host := range []string{"xn--bcher-kva.example", "shop.example"} {
		x.carry(gatewayapi.Usage{Principal: "default", Proxy: "crawl/a", Target: host, Connections: 1})
	}
	x.open(nil)

	for search, found := range map[string]string{
		"https://Shop.example:8443/a:b?c=d@e": "shop.example", "shop.example/cart": "shop.example", "shop.example:443": "shop.example",
		"https://bücher.example/": "xn--bcher-kva.example", "Büch": "xn--bcher-kva.example",
	} {
		x.shows("/sites?q="+url.QueryEscape(search), "1 site ", found)
		if page := x.shows("/costs?q="+url.QueryEscape(search), found); strings.Count(page, `id="cost:`) != 1 {
			t.Errorf("the costs have other rows for %s", search)
		}
	}
}
