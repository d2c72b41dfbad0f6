package gateway_test

import (
	"fmt"
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

// decisions lists the names that the API gives for the request for path, and checks that a user can
// look each of them up.
func (w *web) decisions(path string) string {
	w.Helper()
	request := w.recentRequest(path)
	var lines []string
	for _, try := range request.Tries {
		lines = append(lines, strings.Join(strings.Fields(fmt.Sprintln(try.Status, try.VerdictRule, try.NextRules)), " "))
	}
	if request.StopRule != "" {
		lines = append(lines, request.StopRule)
	}
	for _, own := range request.OwnRequests {
		lines = append(lines, fmt.Sprint(own.Reason, " for try ", own.TryNumber, ": ", own.Status))
	}
	all := strings.Join(lines, "\n")

	page, err := os.ReadFile("../../../docs/reference/gateway/rules.md")
	w.must(err)
	for _, name := range regexp.MustCompile(`\w+/[\w-]+`).FindAllString(all, -1) {
		if !strings.Contains(string(page), "| `"+name+"` |") {
			w.Errorf("the reference does not explain %s", name)
		}
	}
	return all
}

// awaitDecisions waits, because the gateway's own requests can end after the client's.
func (w *web) awaitDecisions(path string, want ...string) {
	w.Helper()
	eventually.Succeeds(w, "the decisions about "+path, func() error {
		if got := w.decisions(path); got != strings.Join(want, "\n") {
			return fmt.Errorf("got\n%s", got)
		}
		return nil
	})
}

func rejectSome(w http.ResponseWriter, v visit) {
	switch v.URL.Path {
	case "/secret":
		w.WriteHeader(http.StatusForbidden)
	case "/broken":
		w.WriteHeader(http.StatusServiceUnavailable)
	}
}

func TestRuleNames_ExplainEachRejectedTryTheStopAndTheControlRequests(t *testing.T) {
	w := newWeb(t, rejectSome)
	w.addExits("a", "b", "c")

	crawler := w.startInspector().crawler(withoutLateTries)
	crawler.get("/")
	crawler.get("/secret")
	w.awaitDecisions("/", "200")
	w.awaitDecisions("/secret",
		"403 AfterControl/exit-works-and-url-is-refused Retry/url-may-be-forbidden",
		"403 AfterControl/exit-works-and-url-is-refused",
		"Stop/url-is-forbidden",
		"Own/explain-rejection for try 1: 200",
		"Own/explain-rejection for try 2: 200")
}

func TestRuleNames_AControlRequestIsListedAlthoughItsRequestHasEnded(t *testing.T) {
	ended := make(chan struct{})
	w := newWeb(t, func(w http.ResponseWriter, v visit) {
		if v.URL.Query().Has("_") {
			select {
			case <-ended:
			case <-v.Context().Done():
			}
		}
		rejectSome(w, v)
	})
	w.addExits("a")

	crawler := w.startInspector().crawler("")
	crawler.get("/")
	crawler.do(http.MethodPost, "/secret", strings.NewReader("order"))
	w.want("the ended request", w.decisions("/secret"), "403\nStop/not-repeatable")

	close(ended)
	w.awaitDecisions("/secret", "403", "Stop/not-repeatable", "Own/explain-rejection for try 1: 200")
}

func TestRuleNames_RobotsTxtIsListedWithTheRequestThatNeededIt(t *testing.T) {
	w := newWeb(t, rejectSome)
	w.addExits("a")
	w.setSite(site.Spec{Robots: "crawler"})

	w.startInspector().crawler("").get("/page")
	w.awaitDecisions("/page", "200", "Own/fetch-robots for try 0: 200")
}

func TestRuleNames_TheTestForRotationIsToldFromOtherControlRequests(t *testing.T) {
	w := newWeb(t, rejectSome)
	w.addExit("a", listed)
	w.addExit("b", listed)
	w.setSite(site.Spec{MaxTries: 2})

	crawler := w.startInspector().crawler("")
	crawler.get("/")
	crawler.get("/broken")

	got := w.decisions("/broken")
	for _, want := range []string{"Own/explain-rejection for try 1: 200\nOwn/test-rotation for try 1: 200", "\nStop/"} {
		if !strings.Contains(got, want) {
			t.Errorf("%q is not in\n%s", want, got)
		}
	}
	w.want("the listed requests of the gateway", fmt.Sprint(strings.Count(got, "Own/")),
		fmt.Sprint(len(w.seen())-w.count("/broken")-1))
}
