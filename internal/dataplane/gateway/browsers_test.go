package gateway_test

import (
	"fmt"
	"net/http"
	"slices"
	"testing"
)

// browse loads pages with a style sheet each, like a browser.
func browse(c *crawler, pages int) {
	for n := range pages {
		c.header = http.Header{"Sec-Fetch-Dest": {"document"}, "Sec-Fetch-Site": {"none"}}
		c.get(numbered(n))
		c.header = http.Header{"Sec-Fetch-Dest": {"style"}, "Sec-Fetch-Site": {"same-origin"}}
		c.get(numbered(n) + ".css")
	}
}

func setsCookieOnce(rw http.ResponseWriter, v visit) {
	if v.Header.Get("Cookie") == "" {
		http.SetCookie(rw, &http.Cookie{Name: "id", Value: "1", Path: "/"})
	}
}

func TestBrowsers_ABrowserWithoutASessionIsToldAndStillUsesAllExits(t *testing.T) {
	w := newWeb(t, setsCookieOnce)
	w.addExits("a", "b", "c")
	browser := w.startInspector().withCookies("")
	browse(browser, 1)
	w.awaitConclusion("needs_session")
	browse(browser, 2)
	w.want("exits", fmt.Sprint(w.exitsOf("shop.test")), "3")
}

func TestBrowsers_OtherClientsAreNotToldToUseASession(t *testing.T) {
	t.Parallel()
	for name, crawl := range map[string]func(inspector){
		"a browser with a session":  func(g inspector) { browse(g.withCookies(",session=s"), 3) },
		"a browser on one exit":     func(g inspector) { browse(g.withCookies(",name=a"), 3) },
		"a browser without cookies": func(g inspector) { browse(g.crawler(""), 3) },
		"a script with the fields of a browser": func(g inspector) {
			c := g.withCookies("")
			c.header = http.Header{"Sec-Fetch-Dest": {"document"}, "Sec-Fetch-Site": {"none"}}
			for n := range 6 {
				c.get(numbered(n))
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWeb(t, setsCookieOnce)
			w.addExits("a", "b", "c")
			crawl(w.startInspector())
			w.wantNoBan(6)
			if found := w.conclusions(); slices.Contains(found, "needs_session") {
				t.Errorf("the findings are %v", found)
			}
		})
	}
}
