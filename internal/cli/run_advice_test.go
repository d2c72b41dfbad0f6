//go:build unix

package cli

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

func TestRun_AdvisesOnLostURLsOnlyIfThereAreAny(t *testing.T) {
	tier.Standard(t)
	t.Parallel()
	for name, c := range map[string]struct{ more, want string }{
		"lost":          {"", "; leave those URLs out of the crawl"},
		"fetched later": {"https://shop.test/open https://shop.test/private", "; none of its URLs was lost"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var isOpen atomic.Bool
			r := newRunRig(t, map[string]http.HandlerFunc{"shop.test": func(w http.ResponseWriter, r *http.Request) {
				if isOpen.CompareAndSwap(false, r.URL.Path == "/open"); r.URL.Path == "/private" && !isOpen.Load() {
					w.WriteHeader(http.StatusForbidden)
				}
				fmt.Fprint(w, "the page ", r.URL.Path)
			}})

			got := r.run(t, "curl -s 'https://shop.test/[1-5]' https://shop.test/private "+c.more, append(r.inputs, "--attr", "plan=free")...)

			if !strings.Contains(got.notes, "forbids some URLs (403) through exits that work"+c.want) {
				t.Errorf("the summary is\n%s", got.notes)
			}
		})
	}
}

func TestRun_AdvisesNewLinksForExpiredOnes(t *testing.T) {
	tier.Standard(t)
	t.Parallel()
	r := newRunRig(t, map[string]http.HandlerFunc{"shop.test": func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Get("Expires") != "2900000000" {
			w.WriteHeader(http.StatusForbidden)
		}
		fmt.Fprint(w, "the file ", r.URL.Path)
	}})

	const links = "'https://shop.test/[1-5].jpg?Expires=2900000000' 'https://shop.test/[6-9].jpg?Expires=1500000000'"
	got := r.run(t, "curl -s "+links, append(r.inputs, "--attr", "plan=free")...)

	if !strings.Contains(got.notes, "has blocked signed links (403) that may have expired; get new links for the lost URLs") {
		t.Errorf("the summary is\n%s", got.notes)
	}
}
