package console

import (
	"fmt"
	"net/url"
	"testing"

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
