package gateway_test

import (
	"fmt"
	"testing"
)

func TestBroadCrawl_OnlyTheFirstURLsOfASmallHostShareAnExit(t *testing.T) {
	w := newWeb(t, echoExit)
	w.addExits("a", "b", "c", "d")
	g := w.startInspector()
	countExits := func(host string, urls int) string {
		used := map[string]bool{}
		for n := range urls {
			used[g.crawler("").get("http://"+host+numbered(n)).exit()] = true
		}
		return fmt.Sprint(min(len(used), 2))
	}
	w.want("exits before the crawl is broad", countExits("first.test", 5), "2")
	g.crawlHosts("http", 8)
	w.want("exits of the first URLs", countExits("small.test", 3), "1")
	w.want("exits of further URLs", countExits("small.test", 6), "2")
	for _, name := range []string{"a", "b"} {
		w.want("the exit that a client selects", g.crawler(",name="+name).get("http://other.test/").exit(), name)
	}
}
